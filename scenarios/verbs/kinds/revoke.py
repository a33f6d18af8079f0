"""The verb (scenario action) ``revoke``: the licensor (role ``pvara``) ends an exchange's licence
for good. The ledger revokes only a suspended licence, so the verb suspends it first.

``REVOKE`` declares the verb for the planner, and ``_parts`` builds its transactions.
"""

from typing import Final

from nodes.ledger import transactions as tx
from nodes.ledger.values.records import LICENSOR
from scenarios.verbs.declaration import Planning, Request, Sent, VerbKind, stated_actor
from scenarios.verbs.parts import Part, authority
from scenarios.verbs.register import suspension_and_revocation


def _parts(planning: Planning, request: Request) -> list[Part]:
    firm = planning.governance.exchange(request.verb)
    licensor = authority(planning.names, request.verb, LICENSOR)
    bodies = list(suspension_and_revocation(firm))
    if planning.governance.at_start.may_apply(firm):
        # The exchange may have only the preliminary no-objection certificate by then, which lapses
        # instead. The run skips the transactions that don't apply.
        bodies.insert(0, tx.LicenceSet(party=firm, state="LAPSED"))
    return [Part(licensor, body) for body in bodies]


REVOKE: Final = VerbKind(
    name="revoke",
    noun="revocation",
    subject="EXCHANGE",
    required=(),
    optional=("by",),
    example="",
    transactions=(Sent(tx.LicenceSet),),
    owner=stated_actor,
    parts=_parts,
    is_governance=True,
)
