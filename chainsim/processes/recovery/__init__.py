"""Starts a successor network after a quorum is lost permanently (docs/guides/recovery.md)."""
