"""Measures how well the default mode trains small tasks of different kinds: script/suite."""
