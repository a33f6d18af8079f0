"""Finds the start from which each target's outage does most harm, by trying many.

A *target* is what a stress test takes down, such as a bank or a city. A start can be tried in three
ways: a *sketch* runs only the ledger's payment queue, in milliseconds; *screening* runs the whole
ledger without consensus; and a full run simulates everything.

    plan ──> own starts ──> sketch ──> screening of the best ──> added outages

An outage is at its worst just before one of the target's own transactions: an earlier start misses
the same first transaction, but ends sooner.

- ``own_starts`` lists those starts, and those from which an outage ends just before a deadline
  or just after an authority's order.
- ``sketch`` and ``queue_run`` compare them roughly. No amount of a sketch is ever shown.
- ``chooser`` picks one target's starts to screen: the best by their sketches or, if a sketch can't
  model the market's business, all that a budget allows. ``worst`` does so for a whole test.
- ``added_outages`` screens them, and adds the worst to the test.

Neither a sketch nor screening can be trusted on what slips past a delayed order of an authority,
such as a freeze. So the start just before such an order is always added, even outside opening
hours. So is each target's start with the largest estimated escape, such as one that delays a
blocked payment until the order is lifted.

A target is *beyond the budget* if a start was not reliably tried, or could meet an order. The
search can miss a target's worst start. ``make acceptance AREA=worst-starts`` measures by how much:
it screens a one-hour outage at every minute of 20 small markets.
"""
