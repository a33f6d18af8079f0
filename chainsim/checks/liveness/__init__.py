"""Liveness properties, in three concerns that share one model of the cluster.

- The model (``cluster``) only follows the trace: live quorums (``connectivity``), open
  ``requests``, measured delays (``bounds``) and the ``timeouts`` that the protocol's rules allow.
- Progress: requests become final and validators catch up (``progress``) and vote
  (``participation``) within bounds that derive from the model (``progress_bound``).
  Opaque protocols have a model of their own (``stability``) and bound (``opaque_progress``).
- Conformance: timers follow the rules (``timer_rules``, ``round_rules``), and every view change has
  a valid cause (``view_changes``, ``view_causes``, ``round_changes``). A variant's own
  ``handle`` passes on the messages that the protocol needs (``overrides``, ``omissions``). A
  primary that leaves out a client's oldest request is replaced in time (``overtaken``).
- Diagnosis (``diagnosis``, ``causes``) explains a stall or an outage, and never decides a verdict.
  For an opaque protocol it gives ``facts`` in place of a cause.

``profiles`` selects the bound, the rules and the diagnosis of each protocol.
"""

from consensus.support.module_aliases import forward_attributes

__getattr__ = forward_attributes(__name__, "progress")
