"""Describes a stall by what was observed, for protocols whose messages the checks can't read.

A *stall* is an overlong wait for a block or a result. For such an *opaque* protocol (Raft, or a
user's own), the liveness check can't name a cause, so it lists facts: which messages still flow,
which timers fire, and where validators disagree.

``collector`` records each validator's *steps* (an event and the effects that it caused). After a
failure, ``messages``, ``timers`` and ``claims`` derive the values of
``chainsim.checks.stall_facts`` from them, and ``wording`` turns those into sentences.
"""
