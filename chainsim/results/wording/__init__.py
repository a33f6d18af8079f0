"""Sentences that are needed before the package ``report``, which words all other results, runs.

They are stored with a run, or are used by packages that may not import ``report``.
"""
