"""``pay``: a transfer of any asset, which settles at once and never queues."""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from scenarios.verbs.declaration import Planning, Request, Sent, VerbKind, giver
from scenarios.verbs.parts import Part, travel_hash


def _parts(planning: Planning, request: Request) -> list[Part]:
    verb = request.verb
    sender, body = planning.names.payment(verb, tx.Transfer)
    if verb.travel_data is not None:
        body = replace(body, travel_hash=travel_hash(verb.travel_data))
    return [Part(sender, body)]


PAY: Final = VerbKind(
    name="pay",
    noun="payment",
    subject="AMOUNT",
    required=("from_", "to"),
    optional=("reference", "travel_data"),
    example="{amount} from {payer} to {payee}",
    transactions=(Sent(tx.Transfer),),
    owner=giver,
    parts=_parts,
    settlements=("transfer",),
)
