"""Proves who signed conflicting messages, and keeps an honest replica from doing so."""
