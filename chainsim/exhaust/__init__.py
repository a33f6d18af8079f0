"""Bounded exhaustive exploration: every order of events up to a bound, over the real replicas.

A *state* consists of the replicas and everything that each has sent. The search is breadth first.
Whatever was sent may arrive at any later time, any number of times, or never, so loss, delay,
reordering and repetition need no model of their own. A hostile validator has no state: everything
that it could sign within the bound may arrive anywhere at any time.

- ``bound``: what is explored, and how far;
- ``labels``: replicas and messages as values that can be compared, renamed and printed;
- ``host``: a replica with its clock, timers and ledger, driven along a path of events;
- ``actors``: the states of one replica and the transitions between them, each computed once;
- ``search``: the states of the whole network, merged by symmetry, and the properties of each;
- ``schedule``: the steps to a violation as a file that can be repeated.

Replicas are driven only through ``handle``. Two paths after which all fields of a replica are equal
lead to one state. To extend a path, it is executed again from the start, so no replica is copied.
"""
