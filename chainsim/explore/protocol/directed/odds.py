"""The probabilities with which ``run.py`` draws a *directed run*, which steers a protocol towards a
fork.

The run is a sequence of network partitions, in each of which one *group* of validators advances. It
tries to make one node decide a value (the *incumbent*), and another node a *rival*. A *phase* is
all messages of one kind in one round, and a *twin* is a fresh copy of a Byzantine node.

Each ``_PERCENT`` constant is the probability of the event that its docstring describes. A tuple
lists equally likely outcomes. The keys "before" and "after" refer to the first decision, and
"attacked" and "honest" say whether the run has Byzantine nodes.
"""

from typing import Final

# Drawn once in a run
FORGING_PERCENT: Final = 60
"""The attacker forges messages. The other runs save the cost of its trials."""
CATCH_UP_PERCENT: Final = 30
"""A forging attacker asks the first decider for catch-up messages, to use them as templates."""
FORGED_DECISION_PERCENT: Final = 20
"""A forging attacker tries to cause the first decision, which tests the checks of certificates."""
WARM_UP_PERCENT: Final = 15
"""The run first decides without faults, since some bugs need a log that is not empty."""
WARM_UP_INDEXES: Final = (1, 1, 1, 2)
"""Number of indexes that a warm-up decides. It is small, since no fork can happen meanwhile."""
RANDOM_QUORUMS_PERCENT: Final = 12
"""At first, each node hears its own random quorum in every phase, so that their states diverge."""
INTERRUPTIONS_BEFORE: Final = (0, 0, 1, 1, 1, 1, 2, 2, 3)
"""Number of interrupted partitions before the first decision. Most known attacks have 1 or 2."""
INTERRUPTIONS_AFTER: Final = {"attacked": (0, 0, 0, 0, 1, 2), "honest": (0, 0, 1, 1, 2)}
"""Number of interrupted partitions after the first decision. An attacker needs fewer rounds."""

# Drawn for each partition
RESUME_PERCENT: Final = 30
"""An interrupted partition resumes in place of a new one, so that an old round finishes late."""
COMPLETE_PERCENT: Final = 80
"""An interrupted partition resumes after the first decision, since it may still decide a rival."""
EARLY_FORGING_PERCENT: Final = 50
"""A forging attacker forges before the first decision too, which can leave conflicting locks."""
UNPROMPTED_PERCENT: Final = 35
"""A partition with forgeries begins with one, since the attacker may get no turn to send."""
TWIN_PERCENT: Final = 60
"""A Byzantine member switches to its twin, which is not locked on the incumbent."""
INCUMBENT_BROADCASTS: Final = {"before": (0, None), "after": (0, 0, 0, 1, 1, 2, None)}
"""Number of broadcasts for the incumbent that arrive in each round, or None for all. It is not
always 0, because some attacks need a newer certificate for the decided value."""
DROPPING_PERCENT: Final = 50
"""The partition may drop phases within its group, so that members see later phases first."""
RESENDS_FIRST_PERCENT: Final = 20
"""An idle group gets resends before it times out, so that a lagging member can catch up."""
EARLY_INTERRUPT_PERCENT: Final = 25
"""The phases of the view change count too, so that the interruption can fall among them."""
USUAL_TIME_OUT_PERCENT: Final = 85
"""Nodes time out as their fault model suggests: together for a Byzantine protocol's view change,
and one at a time for a crash-tolerant protocol's election. Otherwise they do the opposite."""

# Drawn for each group
LEAST_SUPPORT_PERCENT: Final = 70
"""The group prefers the nodes that have supported the incumbent least, as they may be unlocked."""
NO_PRIORITY_PERCENT: Final = 15
"""A Byzantine node gets no priority for the group, so that some quorums are entirely honest."""
WITH_DECIDER_PERCENT: Final = {"attacked": 8, "honest": 25}
"""The group includes the first decider, whose log may wrongly lose to another in a view change."""
ALL_VALIDATORS_PERCENT: Final = 8
"""The group has all validators, so that a leader can choose among more messages than a quorum."""
BELOW_QUORUM_PERCENT: Final = 6
"""The group is one node short of a quorum, which is enough if the protocol miscounts."""
BACKLOG_PERCENT: Final = 70
"""The group first gets messages that were held back, which tests the handling of stale ones."""
RIVAL_BACKLOG_PERCENT: Final = {"before": 70, "after": 90}
"""Such a backlog omits the messages for the incumbent, since they would spread it."""
