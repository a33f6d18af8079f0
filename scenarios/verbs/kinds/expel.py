"""The verb (scenario action) ``expel``: removes a validator, whose node still follows the chain.

``EXPEL`` declares the verb for the planner, and ``_parts`` builds its transactions.
"""

from typing import Final

from nodes.ledger import transactions as tx
from scenarios.verbs.declaration import Planning, Request, Sent, VerbKind, stated_actor
from scenarios.verbs.parts import Part


def _parts(planning: Planning, request: Request) -> list[Part]:
    governance, verb = planning.governance, request.verb
    register = governance.seats_at(verb, request.at_us)
    governance.party(verb.subject, "expel")  # Raises unless the name is a party's.
    return [governance.vote(verb, "remove", register)]


EXPEL: Final = VerbKind(
    name="expel",
    noun="expulsion",
    subject="VALIDATOR",
    required=(),
    optional=("by",),
    example="",
    transactions=(Sent(tx.ValidatorUpdate),),
    owner=stated_actor,
    parts=_parts,
    is_governance=True,
)
