"""The probabilities with which ``run.py`` draws a *directed run*, which steers a protocol towards a
fork.

The run is a sequence of network partitions. In each, only one *group* of validators communicates.
The first partitions are *interrupted*: they end before the group decides, and leave votes and locks
behind. Then one lasts until a node, the *first decider*, decides a value, the *incumbent*. The
remaining partitions try to make another node decide a different value, a *rival*.

A *phase* is all messages of one kind in one round. A *twin* is a second copy of a Byzantine node,
with the same key but no memory of its votes.

Each ``_PERCENT`` constant is the probability of the event in its docstring. A tuple lists equally
likely outcomes. The keys "before" and "after" refer to the first decision, and "attacked" and
"honest" say whether the run has Byzantine nodes.
"""

from typing import Final

# Drawn once in a run
FORGING_PERCENT: Final = 60
"""The attacker forges messages. Trying forgeries is slow, so not every run does."""
CATCH_UP_PERCENT: Final = 30
"""A forging attacker asks the first decider for catch-up messages, to use them as templates."""
FORGED_DECISION_PERCENT: Final = 20
"""A forging attacker tries to cause the first decision, which tests the checks of certificates."""
WARM_UP_PERCENT: Final = 15
"""The run first decides without faults, since some bugs need a log that is not empty."""
WARM_UP_INDEXES: Final = (1, 1, 1, 2)
"""Number of log positions that such a warm-up decides. It is small, since they can't fork."""
RANDOM_QUORUMS_PERCENT: Final = 12
"""At first, each node hears its own random quorum in every phase, so that their states diverge."""
INTERRUPTIONS_BEFORE: Final = (0, 0, 1, 1, 1, 1, 2, 2, 3)
"""Number of interrupted partitions before the first decision. Most known attacks have 1 or 2."""
INTERRUPTIONS_AFTER: Final = {"attacked": (0, 0, 0, 0, 1, 2), "honest": (0, 0, 1, 1, 2)}
"""Number of interrupted partitions after the first decision. An attacker needs fewer rounds."""

# Drawn for each partition
RESUME_PERCENT: Final = 30
"""An earlier, interrupted partition resumes instead of a new one, so an old round finishes late."""
COMPLETE_PERCENT: Final = 80
"""An interrupted partition resumes after the first decision, since it may still decide a rival."""
EARLY_FORGING_PERCENT: Final = 50
"""A forging attacker forges before the first decision too, which can leave conflicting locks."""
UNPROMPTED_PERCENT: Final = 35
"""The attacker opens a partition with a forgery, instead of waiting until its node would send."""
TWIN_PERCENT: Final = 60
"""A Byzantine member switches to its twin, which is not locked on the incumbent."""
INCUMBENT_BROADCASTS: Final = {"before": (0, None), "after": (0, 0, 0, 1, 1, 2, None)}
"""How many broadcasts that support the incumbent are delivered in each round; None means all. They
hinder a rival, but some attacks need a newer certificate for the decided value."""
DROPPING_PERCENT: Final = 50
"""Whole phases may be lost within the group, so that members see a later phase first."""
RESENDS_FIRST_PERCENT: Final = 20
"""A stalled group gets retransmissions before it times out, so a lagging member can catch up."""
EARLY_INTERRUPT_PERCENT: Final = 25
"""A partition's length in phases includes the view change, so it can end in the middle of one."""
USUAL_TIME_OUT_PERCENT: Final = 85
"""Nodes time out as their fault model suggests: together for a Byzantine protocol's view change,
and one at a time for a crash-tolerant protocol's election. Otherwise they do the opposite."""

# Drawn for each group
LEAST_SUPPORT_PERCENT: Final = 70
"""The group prefers the nodes that have supported the incumbent least, as they may be unlocked."""
NO_PRIORITY_PERCENT: Final = 15
"""Byzantine nodes are not preferred as members, so that some quorums are entirely honest."""
WITH_DECIDER_PERCENT: Final = {"attacked": 8, "honest": 25}
"""The group includes the first decider, to test that a view change keeps its decided value."""
ALL_VALIDATORS_PERCENT: Final = 8
"""The group has all validators, so that a leader can choose among more messages than a quorum."""
BELOW_QUORUM_PERCENT: Final = 6
"""The group is one node short of a quorum, which is enough if the protocol miscounts."""
BACKLOG_PERCENT: Final = 70
"""The group first gets its *backlog*, the messages that earlier partitions held back. This tests
the handling of stale messages."""
RIVAL_BACKLOG_PERCENT: Final = {"before": 70, "after": 90}
"""The backlog omits the messages that support the incumbent, which would hinder a rival."""
