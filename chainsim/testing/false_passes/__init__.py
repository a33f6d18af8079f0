"""Warns a test that would pass without having tested what it seems to test."""
