"""Adapters for Transformers, Lightning and Accelerate."""
