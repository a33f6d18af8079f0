"""The verb (scenario action) ``license``: takes an exchange through the stages of its licence, and
opens its first account.

``as = "noc"`` grants only the first stage, a no-objection certificate. Ledger roles: ``pvara`` is
the licensor, ``secp`` the company registrar, and ``mof`` the ministry of finance.

``LICENSE`` declares the verb for the planner, and ``_parts`` builds its transactions.
"""

from typing import Final

from nodes.ledger import transactions as tx
from nodes.ledger.values.records import LICENSOR, MINISTRY, REGISTRAR
from scenarios.errors import quoted
from scenarios.verbs.declaration import Planning, Request, Sent, VerbKind, stated_actor
from scenarios.verbs.names import Names
from scenarios.verbs.parts import Part, authority, first_account_opening
from scenarios.verbs.register import licensing_steps
from scenarios.verbs.spec import VerbError


def _parts(planning: Planning, request: Request) -> list[Part]:
    """Returns a transaction for each licensing stage that the exchange has not passed at genesis.
    If an earlier action of the run completes a stage, the run skips that transaction."""
    names, governance, verb = planning.names, planning.governance, request.verb
    firm, grade = governance.exchange(verb), (verb.as_ or "full").lower()
    # Each stage is a pair: the role that signs it, and its transaction.
    licensor, stages = authority(names, verb, LICENSOR), licensing_steps(firm)
    if grade == "noc":
        return [Part(licensor, stages[0][1])]
    if grade != "full":
        raise VerbError("as", f'expected "noc" or "full", got {quoted(grade)}')
    parts = []
    # A full licence requires that the ministry has put the regulations into force.
    regulations = tx.RegulationsCommence()
    if governance.at_start.may_apply(firm) and not governance.at_start.has_passed(regulations):
        parts.append(Part(names.with_role(MINISTRY), regulations, (licensor,)))
    for role, body in stages:
        if not governance.at_start.has_passed(body):
            parts.append(Part(licensor if role == LICENSOR else _registrar(names), body))
    if names.may_lack_account(firm):
        parts.append(Part(firm, first_account_opening(firm, firm)))
    return parts


def _registrar(names: Names) -> str:
    if REGISTRAR not in names.roles.values():
        remedy = "add one to genesis.parties, or first `onboard` a party `as` registrar"
        raise VerbError("", f"a full licence needs a party with the role registrar; {remedy}")
    return names.with_role(REGISTRAR)


LICENSE: Final = VerbKind(
    name="license",
    noun="licensing",
    subject="EXCHANGE",
    required=(),
    optional=("as_", "by"),
    example="",
    transactions=(Sent(tx.LicenceSet),),
    owner=stated_actor,
    parts=_parts,
    is_governance=True,
    as_placeholder="LICENCE",
)
