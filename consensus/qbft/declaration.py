"""QBFT's ``Declaration``: its messages, terminology and proposer rule.

Faults, checks and reports read the declaration instead of importing QBFT. They use PBFT's field
names, so ``view`` is QBFT's round, and ``sequence`` the height of the block. The rule numbers refer
to this package's README.md.
"""

from typing import Any, Final

import msgspec

from consensus.accountability.forensics import Forensics
from consensus.declaration import Declaration, Shown
from consensus.qbft.evidence import KINDS
from consensus.qbft.forensics import blame
from consensus.qbft.messages import Commit, Prepare, Proposal, RoundChange, Seals
from consensus.qbft.records import LogRecord
from consensus.types import Committee, NodeId, Sequence, View


def proposer_of(committee: Committee, view: View, last: NodeId) -> NodeId:
    """The proposer of round ``view``, in round-robin order after ``last``, the previous block's
    proposer. If ``last`` may not lead, the rotation starts at the first leader (rule 2)."""
    leaders = committee.leaders
    first_turn = leaders.index(last) + 1 if last in leaders else 0
    return leaders[(first_turn + view) % len(leaders)]


def _all_members(committee: Committee, _view: View) -> tuple[NodeId, ...]:
    """Clients contact all members, because the proposer changes with every block (rule 3)."""
    return committee.ids


def _recall(replica: Any, event: str, view: View, sequence: Sequence) -> Any:
    """Return the signed evidence for a step that a replica has just reported, so that forensics can
    log it: the certificate of a commit, or a proposal accepted after round 0. Otherwise None."""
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


def _shown_progress(change: RoundChange) -> Shown:
    """Return what a ROUND-CHANGE says of its sender (rule 8): the last height that it decided, and
    a tuple with the (height, round) that it has prepared, if any."""
    view = change.prepared_view
    return change.sequence - 1, () if view is None else ((change.sequence, view),)


QBFT: Final = Declaration(
    family="qbft",
    follows_settings=True,
    proposal=Proposal,
    votes=(Prepare, Commit),
    proposal_votes=False,
    changes=(RoundChange,),
    prepared=_shown_progress,
    justification=lambda proposal: (proposal.changes, proposal.prepares),
    others=(),
    certificate=Seals,
    log_record=LogRecord,
    leader=proposer_of,
    contacts=_all_members,
    rounds=True,
    qbft_rules=True,
    buffered=20,  # early messages per sender: four types, at this height and four more (rule 14)
    evidence=KINDS,
    leaves_on_request=True,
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
