"""Runs each test of this folder with and without the fast path."""

from tests.unit.pbft.message_paths import message_path

__all__ = ["message_path"]
