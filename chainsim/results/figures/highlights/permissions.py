"""Lists the changes of firms' licences and of the validator set, for the summary and the dashboard.

One decision on a licence can take several LICENCE_SET transactions (*stages*), such as an
application and its approval. These are shown as one change.
"""

from collections.abc import Container, Iterator
from itertools import pairwise
from typing import Final

from msgspec import UNSET

from chainsim.checks.results import transaction_body_of
from chainsim.results.history.run_history import History
from chainsim.results.values.highlights import LicenceChange, Reconfiguration
from nodes.block import Block
from nodes.ledger.transactions import LicenceSet
from nodes.ledger.values.codes import OK
from nodes.ledger.values.receipts import Receipt
from scenarios.workload.base import Submission


def licence_steps(block: Block) -> Iterator[tuple[Receipt, LicenceSet]]:
    """Yield each LICENCE_SET that took effect in a block, with its receipt."""
    for request, receipt in zip(block.batch.requests, block.receipts, strict=False):
        if receipt.type == "LICENCE_SET" and receipt.code == OK:
            body = transaction_body_of(request)
            assert isinstance(body, LicenceSet)
            yield receipt, body


class LicenceChanges:
    """Joins the transactions that carry out one decision on a licence into one change."""

    def __init__(self) -> None:
        self.changes: Final[list[LicenceChange]] = []
        self._latest: Final[dict[str, tuple[LicenceChange, object]]] = {}
        """Firm -> (its last change, the scenario's action or fault that caused it, or None)."""

    def add(
        self, at_us: int, receipt: Receipt, body: LicenceSet, step: Submission | None
    ) -> LicenceChange | None:
        """Record one LICENCE_SET, which was sent for the scenario's ``step``.

        If it continues the firm's last change, the two are merged, and the replaced entry of
        ``changes`` is returned.
        """
        cause = None if step is None else step.verb or step.fault
        before = dict(receipt.data)["from"]
        stage, stage_cause = self._latest.get(body.party, (None, None))
        # Two stages belong together if they have the same cause. Plain transactions have no cause,
        # so they are merged only if the licence enters or leaves the state APPLIED.
        is_linked = cause is not None or "APPLIED" in (before, body.state)
        if stage is not None and cause == stage_cause and is_linked:
            self.changes.remove(stage)
            before = stage.before
        else:
            stage = None
        self.changes.append(LicenceChange(at_us, body.party, before, body.state))
        self._latest[body.party] = self.changes[-1], cause
        return stage


def reconfigurations(history: History, untraced: Container[str] = ()) -> Iterator[Reconfiguration]:
    """Yield the changes of the validator set that have taken effect.

    ``untraced`` are real nodes whose logs are missing. They are never reported as lagging, because
    that is unknown.
    """
    for old, new in pairwise(history.epochs.all()):
        if new.epoch not in history.entered:  # it is decided, but not yet in force
            continue
        if new.members == old.members:  # only the settings changed
            continue
        changed = (member.id for member in new.members if member not in old.members)
        joined = tuple(id_ for id_ in new.ids if id_ not in old)
        traced = (id_ for id_ in joined if id_ not in untraced)
        behind = (id_ for id_ in traced if not history.has_caught_up(id_, new.epoch))
        yield Reconfiguration(
            at_us=history.entered[new.epoch],
            joined=joined,
            left=tuple(id_ for id_ in old.ids if id_ not in new),
            rekeyed=tuple(id_ for id_ in changed if id_ in old),
            size=new.n,
            quorum=new.quorum,
            not_caught_up=tuple(behind) or UNSET,
        )
