"""Re-exports the command-line fixtures."""

from tests.unit.cli.conftest import chainsim, process

__all__ = ["chainsim", "process"]
