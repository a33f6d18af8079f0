"""Completes the declaration of a protocol, and judges a protocol's settings by it."""
