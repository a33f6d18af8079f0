"""The verb (scenario action) ``decertify``: takes back the credential that a party was given.

``DECERTIFY`` declares the verb for the planner, and ``_parts`` builds its transactions.
"""

from typing import Final

from nodes.ledger import transactions as tx
from scenarios.verbs.declaration import Planning, Request, Sent, VerbKind
from scenarios.verbs.parts import Part


def _parts(planning: Planning, request: Request) -> list[Part]:
    verb = request.verb
    issuer = planning.credentials.issuer(verb)
    return [Part(issuer, tx.ClaimRevoke(subject=verb.subject, topic=str(verb.as_)))]


DECERTIFY: Final = VerbKind(
    name="decertify",
    noun="revocation of a credential",
    subject="PARTY",
    required=("as_",),
    optional=("by", "reference"),
    example="{payee} as accredited",
    transactions=(Sent(tx.ClaimRevoke),),
    owner=lambda planning, verb: planning.credentials.issuer(verb),
    parts=_parts,
    as_placeholder="CREDENTIAL",
)
