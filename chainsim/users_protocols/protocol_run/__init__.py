"""Runs a user's consensus protocol alone, without a ledger, clients or a model of CPU time.

Such runs are fast enough for a search for failures (docs/reference/harness.md). Each is a list of
*steps*, such as the delivery of a message, a time-out or a restart.

- Start at ``kernel``, which carries out steps on the nodes of a ``cluster``, but chooses none.
- Steps are chosen by a healthy ``network``, by a scenario (``replay``, ``run``) or by the search
  (``chainsim.explore.protocol``).
- ``programs`` has the interface to the protocol's code: a ``Node`` class or a child process.
- ``lies`` and ``admission`` handle the forged messages of Byzantine nodes.
- ``judge`` checks safety.

During a run, the kernel only keeps a ``journal`` of events. Afterwards, ``tracing`` derives the
usual trace from it, and ``narration`` a condensed description for people, which
``chainsim.report.wording.network.schedule`` puts into words. The search makes no trace.
"""
