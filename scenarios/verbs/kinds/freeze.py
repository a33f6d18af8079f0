"""The verb (scenario action) ``freeze``: an authority blocks a party, an account or an amount.

``FREEZE`` declares the verb for the planner, and ``_parts`` builds its transactions.
"""

from typing import Final

from nodes.ledger import transactions as tx
from scenarios.verbs.declaration import Planning, Request, Sent, VerbKind
from scenarios.verbs.parts import Part, authority, freeze_order


def _parts(planning: Planning, request: Request) -> list[Part]:
    return [freeze_order(planning.names, request.verb, tx.FreezeOrder)]


FREEZE: Final = VerbKind(
    name="freeze",
    noun="freeze",
    subject="PARTY",
    required=(),
    optional=("amount", "order", "by", "reference"),
    example="{payer}",
    transactions=(Sent(tx.FreezeOrder),),
    owner=lambda planning, verb: authority(planning.names, verb),
    parts=_parts,
)
