"""The workload ``evidence``: a party records proof of a validator's misbehaviour on the ledger.

This workload plans nothing: a ``Prosecutor`` builds each EVIDENCE transaction during the run. Its
party sends nothing else, so planned requests keep their sequence numbers.
"""

from collections.abc import Iterator
from typing import Final

from consensus.encoding import encode
from consensus.limits import MAX_OPERATION_BYTES
from consensus.misbehaviour import Misbehaviour
from consensus.types import NodeId
from nodes.ledger.transactions import Evidence, Transaction
from scenarios.errors import ScenarioError, unknown
from scenarios.tables.genesis_spec import PartyId
from scenarios.values.units import Duration
from scenarios.workload.base import Context, Submission, Workload


class EvidenceDesk(Workload, frozen=True, kw_only=True, tag="evidence", rename={"from_": "from"}):
    """Records proof of a validator's misbehaviour on the ledger, once a validator reports it.

    The workload sends one EVIDENCE transaction for each culprit and kind of misbehaviour.
    """

    NEEDS_DAYS = False

    from_: PartyId
    """The party that submits the evidence. It must not send any other transaction."""
    after: Duration = 1_000_000
    """The time from the first report to the submission."""
    propose_removal: bool = False
    """Whether the evidence also proposes to remove the validator."""

    def submissions(self, context: Context) -> Iterator[Submission]:
        return iter(())

    def problems(self, context: Context) -> Iterator[ScenarioError]:
        parties = [party.id for party in context.genesis.parties]
        yield from unknown("from", "party", self.from_, parties)


class Prosecutor:
    """Turns reported misbehaviour into EVIDENCE transactions, once per culprit and kind."""

    def __init__(self, workload: EvidenceDesk, node: NodeId) -> None:
        self._workload: Final = workload
        self._node: Final = node
        self._submitted: Final[set[tuple[NodeId, str]]] = set()

    def __call__(self, now_us: int, found: Misbehaviour) -> tuple[int, NodeId, bytes] | None:
        """Return (send time, client node, operation); None for a duplicate or oversized proof."""
        charge = (found.culprit, found.kind)
        if charge in self._submitted:
            return None
        body = Evidence(misbehaviour=encode(found), propose_removal=self._workload.propose_removal)
        operation = Transaction(body).encode()
        if len(operation) > MAX_OPERATION_BYTES:
            return None
        self._submitted.add(charge)
        return now_us + self._workload.after, self._node, operation
