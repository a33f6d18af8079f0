"""Reads receipts for outputs: the deals that they settle, and the reasons of refusals."""
