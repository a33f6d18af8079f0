"""The verb (scenario action) ``suspend``: the licensor (role ``pvara``) stops the business of an
exchange and its customers, until the verb ``license`` reinstates it.

``SUSPEND`` declares the verb for the planner, and ``_parts`` builds its transactions.
"""

from typing import Final

from nodes.ledger import transactions as tx
from nodes.ledger.values.records import LICENSOR
from scenarios.verbs.declaration import Planning, Request, Sent, VerbKind, stated_actor
from scenarios.verbs.parts import Part, authority
from scenarios.verbs.register import suspension_and_revocation


def _parts(planning: Planning, request: Request) -> list[Part]:
    suspension, _ = suspension_and_revocation(planning.governance.exchange(request.verb))
    return [Part(authority(planning.names, request.verb, LICENSOR), suspension)]


SUSPEND: Final = VerbKind(
    name="suspend",
    noun="suspension",
    subject="EXCHANGE",
    required=(),
    optional=("by",),
    example="",
    transactions=(Sent(tx.LicenceSet),),
    owner=stated_actor,
    parts=_parts,
    is_governance=True,
)
