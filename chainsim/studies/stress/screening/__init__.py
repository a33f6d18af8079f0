"""Screening: estimates what an outage costs from a run of the market alone, without consensus.

The *market* is the scenario's planned transactions, the *dispatcher* that decides when each is
sent, and the ledger. A stress test screens many outages, and simulates only the worst in full.

    faults ──> probe ──> schedule ──> market ──> table of settlements ──> estimate

- ``rows`` connects the other modules; start reading there.
- ``probe`` simulates the whole network briefly, under a light load.
- ``schedule`` holds the probe's result: which client can be served when, and how fast.
- ``market`` runs the real dispatcher and ledger with that schedule in place of a network.
- ``estimates`` runs only the part of the day that an outage changes, and sums up the cost.
- ``refusals`` rejects the scenarios that a schedule can't express.
- ``races`` finds the outages that could coincide with an authority's order, such as a freeze.
- ``close_deadlines`` finds those in which the wait for a new leader could miss a deadline.

If ``plain_plan`` finds that all payments are simple enough, ``fast_market`` and ``fast_estimates``
give the same results without a transaction or a table row for each payment. They keep sums in
``net_debits`` and ``punctual`` instead.
"""
