"""Finds the receipts and balances that differ from the run without faults, and their causes.

``outcomes`` reads from a chain what became of each step of the plan. ``pairs`` matches the steps of
two runs, and ``causes`` finds the reason for each pair that differs: ``relations`` says which steps
can explain it, ``overtaking`` which of them changed places, and ``delays`` why a step was late.
``funds`` finds the money that was missing, and ``totals`` sums up the causes for the summary.
``calls`` adds the rows of the calls of contracts that only one run executed. ``baseline`` then
joins the two tables of settlements, and ``harm`` finds the faults' part of each row. ``gains``
values the differences, less what ``claims`` finds unpaid; ``one_way`` has contracts' part in that.

Start at ``totals.compare``. docs/reference/figures.md explains the causes to users.
"""
