"""Finds the start from which each target's outage does most harm, by trying many.

    plan ──> own starts ──> sketch ──> screening of the best ──> added outages

An outage is at its worst just before one of the target's own instructions: an earlier start misses
the same first instruction, but ends sooner. ``own_starts`` lists those starts, and thins them out
if there are too many. ``sketch`` tries one in milliseconds, on the ledger's queue alone. ``worst``
connects them, and lets screening decide among the best. No amount of a sketch is ever shown.
"""
