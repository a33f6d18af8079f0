"""Derives a stress test's conclusions from its ranked runs, as sentences and tables.

``analysis.py`` computes the typed findings of ``values.py``, which the other modules word.
"""
