"""The verb (scenario action) ``onboard``: registers an investor, a bank, an exchange or a
registrar, and opens the first account of an investor or a bank (role ``dealer``).

``ONBOARD`` declares the verb's arguments for the scenario loader. ``_parts`` builds its
transactions, each as ``Part(sender, body)``.
"""

from typing import Final

from nodes.ledger import transactions as tx
from nodes.ledger.compliance.parties import CUSTODIANS
from scenarios.errors import quoted
from scenarios.tables.genesis_spec import plain_role
from scenarios.verbs.declaration import Planning, Request, Sent, VerbKind, stated_actor
from scenarios.verbs.parts import Part, first_account_opening
from scenarios.verbs.spec import NEW_ROLES, VerbError


def _parts(planning: Planning, request: Request) -> list[Part]:
    names, governance, verb = planning.names, planning.governance, request.verb
    id_, word = verb.subject, verb.as_ or "investor"
    if word not in NEW_ROLES:
        raise VerbError("as", f"expected one of {', '.join(NEW_ROLES)}, got {quoted(word)}")
    role = NEW_ROLES[word]
    if governance.at_start.has_party(id_) or names.roles.get(id_, role) != role:
        problem = f"{id_} is a party already, with the role {plain_role(names.roles[id_])}"
        raise VerbError("onboard", f"{problem}; choose another id")
    if role == "investor" and names.roles.get(verb.by or "") not in CUSTODIANS:
        problem = "expected the bank or exchange that keeps the investor's account"
        raise VerbError("by", f"{problem}; for another kind of party, give its role with `as`")
    parts = [governance.registration(verb, role, verb.by)]
    if role == "investor":
        parts.append(Part(parts[0].sender, first_account_opening(id_, parts[0].sender)))
    elif role == "dealer":  # An exchange gets no account here: it needs a licence first.
        parts.append(Part(id_, first_account_opening(id_, id_)))
    return parts


ONBOARD: Final = VerbKind(
    name="onboard",
    noun="onboarding",
    subject="NAME",
    required=(),
    optional=("as_", "by", "country", "city"),
    example="",
    transactions=(Sent(tx.PartyRegister),),
    owner=stated_actor,
    parts=_parts,
    is_governance=True,
    as_placeholder="ROLE",
)
