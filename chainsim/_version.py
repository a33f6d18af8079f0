"""The number of this release. It imports nothing, so every layer may import it."""

__version__ = "0.21.0"
