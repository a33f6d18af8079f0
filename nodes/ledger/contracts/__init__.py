"""Runs users' contracts. ``contract`` has the class that they extend, and ``program`` calls it.

A contract keeps its state in ``tables``, computes with ``money``, and affects balances only through
``holds`` and their ``spending``. With ``debts`` it states who owes what by when. None of this names
a kind of business.
"""
