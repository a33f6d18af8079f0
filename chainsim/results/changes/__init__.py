"""What the faults changed: the receipts and balances that differ from the run without faults.

``outcomes`` reads from a chain what became of each step of the plan. ``causes`` finds the steps
whose outcomes differ between two runs, and the reason for each. ``totals`` turns them into the
``values`` that the summary stores, and ``wording`` formats those.
"""
