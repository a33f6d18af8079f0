"""Directed runs: a search for forks that looks before it moves.

A fork needs a decision that the other nodes don't learn, and then a decision of a rival value. A
blind run seldom makes both. A directed run plays a few *scenes*. In each, one *group*, usually a
quorum, runs phase by phase, while all other messages are held back.

1. A few scenes are *cut* in the middle of a round. They leave locks and stale messages behind.
2. One scene runs until an honest node decides. That node is the *keeper* of the *secret*.
3. The last scenes try to make another honest node decide a rival.

Four ingredients steer the scenes. None knows a protocol.

- The goal (``goal.py``) leaves the keeper and the messages for the secret out of most scenes, and
  prefers messages that speak for a rival (``colours.py``).
- The attacker tries each forgery on a copy of its receiver first (``tryout.py``).
- A node restarts or times out early only where a copy of it then says more (``lapses.py``).
- The attacker seconds honest votes, and returns to its earlier states (``attacker.py``).

The second and third need a ``Node``, since a program behind the pipe can't be copied. All steps go
through the kernel, so a mistake of the search costs time, but can't cause a false alarm.

Odds are percentages. Each stands beside the choice that it governs.
"""
