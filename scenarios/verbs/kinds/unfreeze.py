"""The verb (scenario action) ``unfreeze``: releases what a ``freeze`` has blocked.

``UNFREEZE`` declares the verb for the planner, and ``_parts`` builds its transactions.
"""

from typing import Final

from nodes.ledger import transactions as tx
from scenarios.verbs.declaration import Planning, Request, Sent, VerbKind
from scenarios.verbs.parts import Part, authority, freeze_order


def _parts(planning: Planning, request: Request) -> list[Part]:
    return [freeze_order(planning.names, request.verb, tx.UnfreezeOrder)]


UNFREEZE: Final = VerbKind(
    name="unfreeze",
    noun="unfreezing",
    subject="PARTY",
    required=(),
    optional=("amount", "order", "by", "reference"),
    example="{payer}",
    transactions=(Sent(tx.UnfreezeOrder),),
    owner=lambda planning, verb: authority(planning.names, verb),
    parts=_parts,
)
