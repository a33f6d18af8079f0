"""An independent, executable specification of PBFT: functions over sets, written from the rules.

It reads what honest validators did, sent and received in a run. It accepts each step, or names the
first one that no rule allows. It shares no code with ``consensus/`` (import-linter enforces that),
so a mistake there isn't repeated here.

- ``facts``: the sets, and questions about them;
- ``votes``, ``views``, ``chain``: when a step is allowed, by rule; they change nothing;
- ``steps``: judges a step, then makes it a fact;
- ``signatures``: what a vote's signature is over;
- ``bounds``: how much may be kept for others.

Two ideas keep it small:

- *Nobody can forge.* A vote of an honest validator counts only if its own earlier steps entitle it
  to that vote; votes of hostile validators always count. So signatures are verified only in
  certificates, because others pass those on.
- *Received messages may be used at any time.* A validator that has received a quorum may act on it
  at once, later, or again after a crash. So queues, disks and time-outs need no model, and no
  step that the rules allow is refused.

``duties`` has the few steps that a validator must take. Other missing steps are found by the
liveness check. ``chainsim/checks/conformance/specification.py`` feeds it the trace of a run.
"""

from __future__ import annotations

from chainsim.specification.chain import Block, Request
from chainsim.specification.facts import Certificate, Facts, NewView, Statement, ViewChange, Vote
from chainsim.specification.steps import Specification

__all__ = [
    "Block",
    "Certificate",
    "Facts",
    "NewView",
    "Request",
    "Specification",
    "Statement",
    "ViewChange",
    "Vote",
]
