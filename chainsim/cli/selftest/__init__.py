"""The benchmark of chainsim itself."""

from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).resolve().parents[3]
"""Directory that contains the top-level packages."""
