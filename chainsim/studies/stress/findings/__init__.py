"""Derives typed findings from the ranked runs, and puts them into sentences and tables."""
