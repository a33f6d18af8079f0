"""Utilities for shipped data, seeded randomness and keys, users' files and classes, and shells."""
