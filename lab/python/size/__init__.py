"""Measures what a model of a real size costs a peer: script/size."""
