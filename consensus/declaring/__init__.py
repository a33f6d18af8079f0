"""Finds a protocol by name, completes its declaration, and judges its settings by that."""
