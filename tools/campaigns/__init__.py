"""Measures how quickly exploring finds the bugs of ``tests.mutants``."""
