"""What QBFT says of itself: its messages, its words, and who proposes."""

from __future__ import annotations

from typing import Any, Final

import msgspec

from consensus.declaration import Declaration, Shown
from consensus.forensics import Forensics
from consensus.qbft.evidence import KINDS
from consensus.qbft.forensics import blame
from consensus.qbft.messages import Commit, Prepare, Proposal, RoundChange, Seals
from consensus.qbft.records import LogRecord
from consensus.types import Committee, NodeId, Sequence, View


def proposer_of(committee: Committee, view: View, last: NodeId) -> NodeId:
    """Rule 2: the members take turns, block after block, and round after round within a height. Who
    proposed the last block is followed by the next one; a stranger, or nobody, by the first."""
    return committee.ids[(committee.position(last) + 1 + view) % committee.n]


def _everybody(committee: Committee, _view: View) -> tuple[NodeId, ...]:
    """Rule 3: proposers change with every block, so clients tell all."""
    return committee.ids


def _recall(replica: Any, event: str, view: View, sequence: Sequence) -> Any:
    """Its decisions, and what justified each proposal of a later round that it accepted."""
    agreement = replica.core.agreement
    if event == "committed":
        return agreement.decisions.get(sequence)
    if event != "pre-prepare-accepted" or view == 0:
        return None
    for height in (agreement.current, agreement.passed.height):
        proposal = None if height is None else height.proposal
        if proposal is not None and proposal.slot() == (view, sequence):
            return msgspec.structs.replace(proposal, batch=None)
    return None


def _prepared(change: RoundChange) -> Shown:
    """Rule 8: at the height that it speaks of, in which round."""
    view = change.prepared_view
    return change.sequence - 1, () if view is None else ((change.sequence, view),)


QBFT: Final = Declaration(
    proposal=Proposal,
    votes=(Prepare, Commit),
    proposal_votes=False,
    changes=(RoundChange,),
    prepared=_prepared,
    justification=lambda proposal: (proposal.changes, proposal.prepares),
    others=(),
    certificate=Seals,
    log_record=LogRecord,
    leader=proposer_of,
    contacts=_everybody,
    rounds=True,
    evidence=KINDS,
    forensics=Forensics(_recall, blame),
    words={
        "view": "round",
        "sequence": "height",
        "primary": "proposer",
        "pre-prepare": "proposal",
        "view change": "round change",
        "pre-prepare-accepted": "proposal-accepted",
        "view-change-started": "round-change-started",
        "new-view-entered": "round-entered",
    },
)
