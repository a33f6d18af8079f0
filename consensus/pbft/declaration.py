"""PBFT's ``Declaration``: what faults and checks need to know about the protocol.

Code outside this package reads the declaration instead of importing PBFT. Messages, certificate and
leader rule are not given here, because the defaults of ``Declaration`` are PBFT's.
"""

from typing import Any, Final

from consensus.accountability.forensics import Forensics
from consensus.declaration import Declaration, Place, Shown
from consensus.messages import ViewChange
from consensus.pbft.evidence import KINDS
from consensus.pbft.forensics import blame
from consensus.pbft.new_view import build_new_view
from consensus.records import PreparedRecord
from consensus.types import Sequence, View


def _prepared_place(record: Any) -> Place | None:
    """Return the (view, sequence, digest) of the prepared certificate in a record of the replica's
    disk log; None for other records."""
    if not isinstance(record, PreparedRecord):
        return None
    proposal = record.certificate.pre_prepare
    return proposal.view, proposal.sequence, proposal.digest


def _recall(replica: Any, event: str, view: View, sequence: Sequence) -> Any:
    """Fetch the proof of an event that a replica has just announced, for the analysis of forks: the
    commit certificate for "committed", or the NEW-VIEW for "new-view-entered". Otherwise None."""
    core = replica.core
    if event == "committed":
        slot = core.slots.get(sequence)
        return None if slot is None else slot.decision
    entered = core.current_view.began if event == "new-view-entered" else None
    return entered if entered is not None and entered.new_view.view == view else None


def _shown_progress(message: ViewChange) -> Shown:
    """The stable checkpoint and the prepared (sequence, view) pairs of a VIEW-CHANGE."""
    return message.stable, tuple((proof.sequence, proof.view) for proof in message.prepared)


PBFT: Final = Declaration(
    family="pbft",
    follows_settings=True,
    prepared=_shown_progress,
    opens=build_new_view,
    backs=_prepared_place,
    evidence=KINDS,
    leaves_on_request=True,
    forwards_to_leader=True,
    specified=True,
    forensics=Forensics(_recall, blame),
)
