"""Finds the start from which each target's outage does most harm, by trying many.

    plan ──> own starts ──> sketch ──> screening of the best ──> added outages

An outage is at its worst just before one of the target's own instructions: an earlier start misses
the same first instruction, but ends sooner. ``own_starts`` lists those starts, and those that end
just before a deadline. ``sketch`` tries one in milliseconds, on the ledger's queue alone. ``worst``
lets screening decide among the best or, if the market has business that a sketch only replays,
among all that its budget allows. No amount of a sketch is ever shown. Neither can see what escapes
a delayed order, so the start just before it always becomes a row.

A target is *beyond the budget* unless screening, or a sketch of all the business, has tried each of
its starts, and those that screening can't judge have become rows. The search can miss a target's
worst start. ``make acceptance AREA=worst-starts`` measures by how much: it screens a one-hour
outage at every minute of 20 small markets.
"""
