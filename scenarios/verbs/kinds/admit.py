"""The verb (scenario action) ``admit``: makes a party, an observer or a new node a validator.

``ADMIT`` declares the verb for the planner, and ``_parts`` builds its transactions.
"""

from typing import Final

from nodes.ledger import transactions as tx
from scenarios.verbs.declaration import Planning, Request, Sent, VerbKind, stated_actor
from scenarios.verbs.parts import Part


def _parts(planning: Planning, request: Request) -> list[Part]:
    """The validators' vote on the node, after its registration if it is not yet a party."""
    governance, verb, node = planning.governance, request.verb, request.verb.subject
    register = governance.seats_at(verb, request.at_us)
    parts = []
    role = planning.names.roles.get(node, "validator")
    if role == "validator" and not governance.at_start.has_party(node):
        # No other verb registers a party that is only a node.
        parts.append(governance.registration(verb, "validator", None))
    if node in register.members:
        # The plan takes the node for a validator already. Either the ledger refuses this vote, or
        # the last admission failed. Then its voting key is still unused, so offer that key again.
        register.keys_used[node] -= 1
    return [*parts, governance.vote(verb, "add", register)]


ADMIT: Final = VerbKind(
    name="admit",
    noun="admission",
    subject="CANDIDATE",
    required=(),
    optional=("by", "city"),
    example="",
    transactions=(Sent(tx.ValidatorUpdate),),
    owner=stated_actor,
    parts=_parts,
    is_governance=True,
)
