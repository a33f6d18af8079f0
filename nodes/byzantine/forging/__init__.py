"""Helpers with which Byzantine validators forge messages, in full and in protocol-only runs."""
