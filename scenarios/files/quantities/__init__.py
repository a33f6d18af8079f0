"""Reads amounts, prices and weights with their currencies, scales and units."""
