"""Runs an author's protocol alone: without ledger, clients or CPU. See the README."""
