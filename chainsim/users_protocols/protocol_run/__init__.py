"""Runs an author's protocol alone: without ledger, clients or CPU (docs/reference/harness.md).

Start at ``kernel``, which takes steps on a ``cluster``, and chooses none. They are chosen by a
healthy ``network``, by a scenario (``replay``, ``run``) or by the search
(``chainsim.explore.protocol``). ``program`` is the interface to a ``Node`` or a child process.
``lies`` and ``admission`` make the steps of Byzantine nodes, and ``judge`` has the checks.

The kernel only keeps a ``journal``. After a run, ``tracing`` derives the trace from it, and
``narration`` the account for people, which ``chainsim.report.wording.network.schedule`` words. The
search makes no trace.
"""
