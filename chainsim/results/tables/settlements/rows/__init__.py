"""Derives the rows of the table of settlements.

``register`` follows the chain for obligations, which ``issuer``, ``offers`` and ``deals`` state. An
obligation exists whether or not any party tries to meet it. ``requested`` follows the chain for
payments that settle at once, and ``contracts`` reads what users' contracts move and are owed.
``planned`` and ``sales`` add what only the plan has, ``intentions`` tells which of it was never
meant to settle, and ``attempts`` finds the step that pays each row; ``daily_payments`` does so for
the payments that contracts declare.
"""
