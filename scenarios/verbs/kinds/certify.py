"""The verb (scenario action) ``certify``: a trusted firm or authority gives a party a credential.

``CERTIFY`` declares the verb for the planner, and ``_parts`` builds its transactions.
"""

from typing import Final

from nodes.ledger import transactions as tx
from scenarios.verbs.declaration import Planning, Request, Sent, VerbKind
from scenarios.verbs.parts import Part


def _parts(planning: Planning, request: Request) -> list[Part]:
    verb = request.verb
    issuer = planning.credentials.issuer(verb)
    planning.credentials.on_certified(verb, issuer)
    return [Part(issuer, tx.ClaimAdd(subject=verb.subject, topic=str(verb.as_)))]


CERTIFY: Final = VerbKind(
    name="certify",
    noun="certification",
    subject="PARTY",
    required=("as_",),
    optional=("by", "reference"),
    example="{payee} as accredited",
    transactions=(Sent(tx.ClaimAdd),),
    owner=lambda planning, verb: planning.credentials.issuer(verb),
    parts=_parts,
    as_placeholder="CREDENTIAL",
)
