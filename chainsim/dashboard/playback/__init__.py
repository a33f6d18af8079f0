"""Executes a watched run, and controls its speed, its pauses and its rewinds."""
