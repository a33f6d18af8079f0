"""Decides from measured times which tests are slow, and so left out of ``make test``."""
