"""Finds the receipts and balances that differ from the run without faults, and their causes.

``outcomes`` reads from a chain what became of each step of the plan. ``pairs`` matches the steps of
two runs, and ``causes`` finds the reason for each pair that differs: ``relations`` says which steps
can explain it, ``overtaking`` which of them changed places, and ``delays`` why a step was late.
``censorship`` finds the leader behind a delay, and ``funds`` the money that was missing.
``held_back`` finds the steps that waited for a censored one.
``totals`` turns them into the ``values`` that the summary stores, and ``wording`` formats those.
"""
