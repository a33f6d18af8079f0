"""Contracts to copy: an order book, a repo, and a transfer with a fee."""
