"""Warns of actions in a scenario that can never succeed, because a party has the wrong role.

An action (*verb*), such as ``sell``, consists of transactions (*steps*). The sender and co-signers
of each are checked against the ledger's access table (``access_row_for``), and against four further
rules:

- Custodians may register only investors; other parties are registered by an authority.
- Only the issuer may offer a series of bonds.
- The ministry of finance may not trade debt.
- A party can't trade with itself.

Licences and the validator set change during a run, so they are not judged here. Among the roles,
``pvara`` is the licensing authority, ``sbp`` the central bank, and ``mof`` the ministry of finance.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from functools import cached_property
from typing import Final, get_args

from nodes.ledger import transactions as tx
from nodes.ledger.compliance.parties import CUSTODIANS
from nodes.ledger.request_checks.access import access_row_for
from nodes.ledger.values.records import CENTRAL_BANK, LICENSOR, MINISTRY, Role
from nodes.ledger.versions import LATEST_RULES
from scenarios.loading.cross_field_rules.planned_issues import outline
from scenarios.plan.order import body_of
from scenarios.support.short_lists import join_capped
from scenarios.tables.genesis_spec import plain_role
from scenarios.verbs.names import Names
from scenarios.verbs.spec import PlannedVerb
from scenarios.workload.base import Context, Submission
from scenarios.workload.market import Market

ROLES: Final = get_args(Role)
_REGISTRARS: Final = (LICENSOR, CENTRAL_BANK)
"""The roles that register parties other than investors."""


def role_warnings(context: Context, names: Names, plan: Iterable[Submission]) -> Iterator[str]:
    """Yield a warning for each verb of ``plan`` that can never succeed, unless it has an
    ``expect_code``."""
    steps: dict[PlannedVerb, list[Submission]] = defaultdict(list)
    for step in plan:
        assert step.verb is not None
        steps[step.verb].append(step)
    roles = _Roles(context, names)
    for verb, own_steps in steps.items():
        spec = verb.spec
        if spec.expect_code is not None or spec.ends_epoch:
            continue
        # A verb that repeats the idempotency key of ``verb.first`` shares that verb's outcome.
        sent = steps[verb.first] if verb.first and not verb.is_conflict else own_steps
        if problem := next(roles.problems(sent), ""):
            yield (f'"{spec}" ({spec.origin or own_steps[0].path}) can never succeed: {problem}')


class _Roles:
    """The roles of a scenario's parties, and what they allow at some time of the run."""

    def __init__(self, context: Context, names: Names) -> None:
        self._context: Final = context
        self._names: Final = names

    def problems(self, steps: list[Submission]) -> Iterator[str]:
        """Yield what the roles forbid in the steps of one verb, the most basic cause first."""
        for check in (self._sender_problem, self._terms_problem, self._cosigner_problem):
            yield from filter(None, map(check, steps))

    def _sender_problem(self, step: Submission) -> str:
        """The reason why a step's sender may not send it; empty if it may."""
        role = self._names.roles[step.party]
        if self._may_send(role, step.type) or self._may_mint(step):
            return ""
        allowed = [other for other in ROLES if self._may_send(other, step.type)]
        if isinstance(body := body_of(step), tx.PartyRegister):
            allowed = list(CUSTODIANS if body.role == "investor" else _REGISTRARS)
        return f"{self._party(step.party)} may not send {step.type}; {self._only(allowed)}"

    def _may_send(self, role: str, type_: str) -> bool:
        """Whether the role may send this type under any version of the rules that the run
        reaches."""
        row = access_row_for(type_, role)
        if row is None:
            return False
        return row.since <= self._context.genesis.rules_version or row.since <= self._last_rules

    def _may_mint(self, step: Submission) -> bool:
        """Whether a step creates or destroys a token that its sender is authorised for."""
        body = body_of(step)
        if not isinstance(body, tx.CashMint | tx.CashBurn):
            return False
        if self._has_market:  # A `market` workload picks its minters at random.
            return self._names.roles[step.party] in CUSTODIANS
        grants = (grant for grant in self._grants if isinstance(grant, tx.MinterAuthorise))
        return any(
            (grant.party, grant.limit.asset) == (step.party, body.amount.asset) for grant in grants
        )

    def _terms_problem(self, step: Submission) -> str:
        """The reason why one of the four rules above forbids a step; empty if none does."""
        names = self._names
        match body_of(step):
            case tx.PartyRegister(role=role) if role != "investor":
                if names.roles[step.party] not in _REGISTRARS:
                    sender = self._party(step.party)
                    return f"{sender} may register only investors; {self._only(_REGISTRARS)}"
            case tx.OfferOpen(amount=face):
                issuer = names.owner(names.series[face.asset].issuer_account, "")
                if step.party != issuer:
                    return f"{step.party} is not the issuer of {face.asset}; only {issuer} may"
            case tx.DvpPropose(counterparty=buyer, delivery=delivery):
                if buyer == step.party:
                    return f"{buyer} can't trade with itself; `pay` moves assets between accounts"
                series = names.series.get(delivery.amount.asset)
                for side in (step.party, buyer):
                    if names.roles[side] == MINISTRY and series and not series.metal:
                        traders = [role for role in ROLES if self._may_send(role, step.type)]
                        traders.remove(MINISTRY)
                        return f"{self._party(side)} may not trade debt; {self._only(traders)}"
        return ""

    def _cosigner_problem(self, step: Submission) -> str:
        """The reason why a step's co-signers won't do; empty if they will."""
        row = access_row_for(step.type, self._names.roles[step.party])
        # The planner itself supplies the co-signers that the table doesn't name by role.
        if row is None or row.co_signers not in ROLES:
            return ""
        if any(self._names.roles[party] == row.co_signers for party in step.cosigners):
            return ""
        return (
            f"`by` names a party that may not co-sign {step.type}; {self._only([row.co_signers])}"
        )

    def _party(self, id_: str) -> str:
        return f"{id_}, with the role {plain_role(self._names.roles[id_])},"

    def _only(self, roles: Collection[str]) -> str:
        """A clause that names the roles that may act, and the parties that have them."""
        parties = join_capped((id_ for id_, role in self._names.roles.items() if role in roles), 4)
        *others, last = map(plain_role, roles)
        words = f"{', '.join(others)} or {last}" if others else last
        return f"only the role {words} may ({parties or 'no party has it'})"

    @cached_property
    def _has_market(self) -> bool:
        return any(isinstance(workload, Market) for workload in self._context.workloads)

    @cached_property
    def _grants(self) -> list[tx.Body]:
        """The planned transactions that widen what a role may do."""
        return [body for _, body in outline(self._context, ("MINTER_AUTHORISE", "RULES_UPGRADE"))]

    @property
    def _last_rules(self) -> int:
        """An upper bound of the version of the rules at the end of the run."""
        may_upgrade = self._has_market or tx.RulesUpgrade in map(type, self._grants)
        return LATEST_RULES if may_upgrade else self._context.genesis.rules_version
