"""Rewrites the ledger's reasons for refusing a transaction, so that a user can act on them.

A *receipt* is the ledger's result of a transaction, and its *detail* is the text that explains a
refusal. Details are hashed into the chain, so their stored wording can't change: it has amounts in
minor units (cents), and the ledger's internal names of roles. The functions here show amounts in
major units, and roles and parties as a scenario names them.
"""

from collections.abc import Iterable
from functools import cached_property
from typing import Final

from chainsim.support.text.amounts import Units, scenario_units
from chainsim.support.text.prose import first_few
from chainsim.support.text.subjects import Subjects
from nodes.ledger.compliance.parties import AUTHORITIES
from nodes.ledger.genesis import Genesis
from nodes.ledger.instruments.validation import Problem
from nodes.ledger.outcomes.later_rules import upgrade_advice
from nodes.ledger.outcomes.refusals import decode_refusal
from nodes.ledger.request_checks.access import ROWS
from nodes.ledger.transactions import Body, Transaction, decode, decode_body
from nodes.ledger.values import details
from nodes.ledger.values.records import Referenced
from nodes.ledger.values.role_refusals import (
    NoCosigner,
    NoSecondAuthority,
    WrongRegistration,
    WrongSender,
)
from nodes.ledger.versions import LATEST_RULES
from scenarios.market.genesis import make_genesis, rules_version
from scenarios.schema import Scenario
from scenarios.support.keys import Keys
from scenarios.tables.genesis_spec import plain_role
from scenarios.workload import Submission


def readable(
    detail: str, units: Units, subject: str = "", type_name: str = "", body: Body | None = None
) -> str:
    """Returns a receipt's detail with amounts in major units, and roles as scenarios name them. If
    the terms of a security were invalid, it says which must change.

    ``subject`` is the asset that the refused transaction is about, ``type_name`` its type, and
    ``body`` its content.
    """
    match decode_refusal(detail, type_name, body):
        case Referenced(detail=first) if first:
            # The transaction was sent twice, and this detail ends with that of the first attempt.
            return detail.removesuffix(first) + readable(first, units, subject, type_name, body)
        case details.Detail(template, fields, is_private=False) if template.has_amount:
            asset = fields.asset or subject
            if not units.knows(asset):
                return f"{detail} (in minor units)"
            return template.in_major_units(fields, units, asset)
        case details.Detail(details.RATE_RANGE):
            return "a rate is above zero and at most 100 %"
        case Problem() as problem:
            return str(problem)
        case WrongSender(role, transaction):
            return f"the role {plain_role(role)} may not send {transaction}"
        case WrongRegistration(role, new_role):
            return f"the role {plain_role(role)} may not register the role {plain_role(new_role)}"
        case NoCosigner(role):
            return f"the role {plain_role(role)} must co-sign"
        case NoSecondAuthority():
            return f"another of the roles {', '.join(map(plain_role, AUTHORITIES))} must co-sign"
    return detail


def explain_refusal(detail: str, body: Body | None, subjects: Subjects) -> str:
    """Calls ``readable`` for the refused transaction ``body``, looking up its asset and units in
    ``subjects``."""
    type_name = Transaction(body).type if body else ""
    return readable(detail, subjects.units, subjects.asset_of(body), type_name, body)


class Refusals:
    """Formats the details of a run's refused transactions, with amounts in major units."""

    def __init__(self, scenario: Scenario, plan: Iterable[Submission]) -> None:
        """``plan`` has the planned transactions, which reveal the assets of auctions and trades."""
        self._scenario: Final = scenario
        self._subjects: Final = Subjects(scenario_units(scenario))
        for submission in plan:
            if submission.type in ("SERIES_DEFINE", "AUCTION_OPEN", "DVP_PROPOSE"):
                self._subjects.learn(decode_body(submission.operation))

    def readable(self, detail: str, submission: Submission) -> str:
        """The ``detail`` with which the ledger refused ``submission``, in major units, and any
        change of terms or upgrade of the rules that it needs."""
        text = self.of_roles(detail, submission) or explain_refusal(
            detail, decode_body(submission.operation), self._subjects
        )
        return "; ".join(filter(None, (text, self.upgrade(detail, submission))))

    def of_roles(self, detail: str, submission: Submission) -> str:
        """If ``detail`` says that the sender or a co-signer had the wrong role, returns a text that
        names the parties with the right one. Otherwise returns an empty string."""
        # A scenario names co-signers in `by` for a verb (an action such as `pay`), and in
        # `cosigners` for a single transaction.
        remedy = f"must co-sign; name it in `{'by' if submission.verb else 'cosigners'}`"
        if submission.verb and submission.type == "CONTRACT_CALL":
            remedy = "must co-sign the call that reserves the amount; name it there in `cosigner`"
        match decode_refusal(detail, submission.type):
            case NoSecondAuthority():
                own_role = self._genesis.roles.get(submission.party)
                others = [role for role in AUTHORITIES if role != own_role]
                return f"a second authority ({self._describe_parties(*others)}) {remedy}"
            case NoCosigner(role):
                return f"{self._describe_parties(role)} {remedy}"
            case WrongSender(role, transaction):
                senders = self._describe_senders(transaction, role)
                return f"{submission.party} may not send {transaction}, but {senders} may"
            case WrongRegistration():
                return readable(detail, self._subjects.units, type_name=submission.type)
        return ""

    def _describe_senders(self, transaction: str, refused_role: str) -> str:
        """Names the parties that may send a type of transaction, by the ledger's table of
        permissions (``ROWS``)."""
        roles: list[str] = []
        for row in ROWS:
            if row.transaction == transaction:
                roles.extend(role for role in row.initiators if role != refused_role)
        if roles == ["validator"]:  # in that table, any member of the validator set
            return "a validator"
        return self._describe_parties(*roles)

    def _describe_parties(self, *roles: str) -> str:
        ids = first_few(party.id for party in self._genesis.parties if party.role in roles)
        return " or ".join(ids) or f"a party with the role {' or '.join(map(plain_role, roles))}"

    def upgrade(self, detail: str, submission: Submission) -> str:
        """Returns advice to upgrade the ledger's rules, if an old version of them caused the
        refusal; otherwise an empty string."""
        sent = decode(submission.operation)
        if sent is None or rules_version(self._scenario) == LATEST_RULES:
            return ""
        return upgrade_advice(self._genesis, submission.party, sent, detail)

    @cached_property
    def _genesis(self) -> Genesis:
        return make_genesis(self._scenario, Keys(self._scenario.seed, "fast"))
