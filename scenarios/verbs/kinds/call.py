"""The verb (scenario action) ``call``: a party calls a method of one of the user's contracts."""

from typing import Final

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from scenarios.verbs.declaration import Planning, Request, Sent, VerbKind
from scenarios.verbs.parts import Part, travel_hash
from scenarios.verbs.spec import Verb


def _caller(planning: Planning, verb: Verb) -> str:
    return planning.names.owner(str(verb.by), "by")


def _parts(planning: Planning, request: Request) -> list[Part]:
    verb = request.verb
    body = planning.surroundings.read_call(verb.subject, planning.names)
    if verb.travel_data is not None:
        body = replace(body, travel_hash=travel_hash(verb.travel_data))
    cosigners = () if verb.cosigner is None else (planning.names.owner(verb.cosigner, "cosigner"),)
    return [Part(_caller(planning, verb), body, cosigners)]


CALL: Final = VerbKind(
    name="call",
    noun="call",
    subject="CALL",
    required=("by",),
    optional=("reference", "travel_data", "cosigner"),
    example="",
    transactions=(Sent(tx.ContractCall),),
    owner=_caller,
    parts=_parts,
)
