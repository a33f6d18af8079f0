"""Directed runs: a search that steers a consensus protocol towards a fork.

Theory of operation
-------------------

In a fork, one honest node decides a value, and another decides a different value at the same log
index. Random faults seldom cause both, because the first decision soon spreads. A directed run
therefore controls every delivery and timer, and keeps that decision from spreading.

The run is a sequence of network *partitions*. In each, one *group* of validators, usually a quorum,
exchanges messages. The other messages are held back, and may arrive in a later partition. The group
advances one *phase* at a time: all messages of one kind, index and round, such as the prepare votes
of round 2. When it has no message left, its timers expire. A run has three steps:

1. Up to three partitions are interrupted in mid-round. They leave locks and stale messages behind.
2. One partition lasts until an honest node decides. That node is the *first decider*.
3. Further partitions, mostly without that node, try to make another honest node decide otherwise.

The *incumbent* is the value to displace: the decided one, or until then the one that honest nodes
supported last. Any other undecided value is a *rival*. Groups, deliveries and forgeries are chosen
to help a rival. The run ends early if a check fails, or a second honest node decides the incumbent.

For example, take a PBFT that doesn't store its prepared certificate. The group {n1, n2, n3} runs
until n1 decides A. The next group, {n2, n3, n4}, times out. Copies of n2 and n3 show that they
would omit A from their view-change messages after a restart, so both restart. The new leader
proposes the rival B, and n4 decides it.

Such an experiment on a copy is a *trial*. Most restarts, early time-outs and forgeries are used
only if a trial shows an effect. A protocol that runs as an external program can't be copied, so its
directed runs lack these three. Every real step goes through the *kernel*, the small simulator that
runs the nodes, enforces the fault model and judges the run. A wrong guess of the search therefore
costs time, but can't report a failure of a correct protocol.

The modules, in reading order:

- ``run`` chooses the partitions, with the probabilities in ``odds``. ``partition`` runs each.
- ``goal`` tracks the incumbent and the first decider.
- ``profile`` and ``value_tracking`` infer what messages mean, since no module knows a protocol.
- ``driver`` takes steps on the kernel, and ``message_pool`` has the undelivered messages.
- ``time_outs`` wakes an idle group, and ``node_faults`` restarts honest nodes or times them out.
- ``attacker`` controls the Byzantine nodes, with ``forgeries``, ``drafts`` and ``forgery_trials``.

A *token* is a client's request, and so the value that nodes decide. A *statement* is the meaning of
a message, which its resends share. Each constant ``…_PERCENT`` is the probability of the event that
its docstring describes. These are estimates that work on ``tests/known_bugs/``, not optima.
"""
