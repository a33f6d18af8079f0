"""Bounded model checking of the real replicas: explores every order of events up to a bound.

A *state* consists of the replicas and all messages that they have sent. The search is breadth
first. A sent message may arrive at any later time, any number of times, or never, which covers
loss, delay, reordering and duplication. A Byzantine validator has no state: any message that it
could sign within the bound may arrive anywhere at any time.

- ``bound``: the limits of the search;
- ``labels``: replicas and messages as values that can be compared, renamed and printed;
- ``host``: a replica with its clock, timers and ledger, driven along a path of events;
- ``actors``: the states of one replica and the transitions between them, each computed once;
- ``search``: global states, merged by symmetry, and their invariants;
- ``schedule``: a counterexample as a replayable file.

Replicas are driven only through ``handle``. Two paths that leave all fields of a replica equal lead
to one state. A path is extended by replaying it from the start, so no replica is copied. The
protocol may be a subclass of PBFT's or QBFT's replica, whose own attributes then count as state.
"""
