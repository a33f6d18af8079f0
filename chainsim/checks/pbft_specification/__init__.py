"""An independent, executable specification of PBFT, written from its rules.

The specification reads the steps and messages of honest validators, and names the first step that
no rule allows. It shares no code with ``consensus/``, so a mistake there isn't repeated here.

- ``facts``: the known state of a run, with queries;
- ``votes``, ``views``, ``chain``: safety rules, as functions without side effects;
- ``steps``: validates a step, then adds it to the facts;
- ``signatures``: the bytes that a vote's signature covers;
- ``duties``: liveness rules;
- ``waivers``: the rules that a user's variant leaves on purpose.

Two assumptions keep the safety rules small:

- *Signatures cannot be forged.* An honest validator's vote counts only if its earlier steps justify
  the vote; Byzantine votes always count. Signatures are verified only in certificates, which other
  nodes relay.
- *Received messages may be used at any time.* A validator may act on a quorum at once, later, or
  again after a crash, so queues, disks and time-outs need no model.

``chainsim.checks.conformance`` feeds the specification with the trace of a run.
"""

from chainsim.checks.pbft_specification.chain import Block, Request
from chainsim.checks.pbft_specification.facts import (
    Certificate,
    Facts,
    NewView,
    Statement,
    ViewChange,
    Vote,
)
from chainsim.checks.pbft_specification.steps import Specification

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
