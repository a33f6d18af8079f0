"""Screening: estimates what an outage costs from a run of the market alone, without consensus.

    faults ──> probe ──> schedule ──> market ──> table of settlements ──> estimate

``probe`` runs the real network briefly and lightly loaded, and notes in a ``schedule`` who can be
served when, and how fast. ``market`` lets that schedule serve the real dispatcher and ledger.
``estimates`` runs only the part of the day that an outage changes, and sums it up with the code of
a full run. ``refusals`` names what a schedule can't express, and ``races`` finds the outages that
could meet an authority's order. Start reading at ``rows``, which connects them.

If ``plain_plan`` allows it, ``fast_market`` and ``fast_estimates`` give the same results without a
transaction or a row for each payment. They keep sums in ``net_debits`` and ``punctual`` instead.
"""
