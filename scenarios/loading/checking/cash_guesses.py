"""Refuses a sale or an issue whose cash account would depend on a scenario's other steps.

Suppose that a bank buys a bond into its account at another custodian. The scenario's action (a
*verb*) names that account, but not where the cash comes from. The planner, which expands verbs into
transactions, must guess between the *named* account and the party's *usual* cash account (see
``scenarios.verbs.cash_accounts``). The same goes for a seller's proceeds.

A scenario is refused unless the planner chose the usual account, and no other step uses the named
account for cash in a way that could change that choice. A *deal* is a sale or an issue.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.outcomes.deals import paid_series
from scenarios.errors import ScenarioError
from scenarios.plan.context import cheap_context
from scenarios.plan.order import Holding, body_of
from scenarios.schema import Scenario
from scenarios.verbs.cash_accounts import CASH_FIELDS, CashGuess
from scenarios.verbs.spec import Verb, VerbError
from scenarios.workload.base import Context, Submission
from scenarios.workload.coupons import Coupons
from scenarios.workload.log import Log
from scenarios.workload.script import Script
from scenarios.workload.verbs import Verbs, planner_after


def cash_problems(scenario: Scenario) -> Iterator[ScenarioError]:
    """Report the deals of an otherwise valid scenario that must state their cash account. Deals
    with the same accounts share one error."""
    if not _may_name_account(scenario):
        return
    context = cheap_context(scenario)
    planner = planner_after(context, 0)
    steps: list[Submission] = []
    paths: dict[Verb, str] = {}
    for index, workload in enumerate(context.workloads):
        if not isinstance(workload, Verbs):
            continue
        for step in workload.expand(planner)[0]:
            if step.is_typed:  # A user added it to a running network, after the file was planned.
                continue
            steps.append(step)
            if step.verb and _is_deal(step.verb.spec):
                paths.setdefault(step.verb.spec, f"workload[{index}].{step.path}")
    # A verb that a user typed into a running network has passed ``require_independent`` already.
    guesses = [guess for guess in planner.cash_accounts.guesses if not guess.verb.typed]
    if not guesses:
        return
    uses = _CashUses(context, steps)
    alike: dict[tuple[str, str], list[CashGuess]] = {}
    for guess in guesses:
        if _depends_on_steps(guess, uses):
            alike.setdefault((guess.side, guess.named), []).append(guess)
    for first, *others in alike.values():
        extent = f" in all {len(others) + 1:,} such deals" if others else ""
        yield ScenarioError(paths[first.verb], _explanation(first) + extent)


def require_independent(context: Context, steps: Sequence[Submission], guess: CashGuess) -> None:
    """Raise ``VerbError`` if other steps affect the guess for a verb that a user has just typed.
    ``steps`` are the transactions of all other verbs."""
    if _depends_on_steps(guess, _CashUses(context, steps)):
        raise VerbError("", _explanation(guess))


def _is_deal(verb: Verb) -> bool:
    return bool(verb.sell or verb.issue)


def _may_name_account(scenario: Scenario) -> bool:
    """Whether any deal's ``from`` or ``to`` is not a party's id, and so may name an account.
    Otherwise the planner has nothing to guess, and the cost of planning the verbs is saved."""
    parties = {None, *(party.id for party in scenario.genesis.parties)}
    for workload in scenario.workload:
        if isinstance(workload, Verbs):
            deals = filter(_is_deal, workload.steps)
            if any(not parties.issuperset((deal.from_, deal.to)) for deal in deals):
                return True
    return False


class _CashUses:
    """The (account, asset) pairs that the scenario's planned transactions credit and debit."""

    def __init__(self, context: Context, verb_steps: Sequence[Submission]) -> None:
        self.first_credit_us: Final[dict[Holding, int]] = {}
        self.debited: Final[set[Holding]] = set()
        self._opening: Final = [(held.account, held.asset) for held in context.genesis.balances]
        self._definitions: Final = context.definitions()
        steps = list(verb_steps)
        for index, workload in enumerate(context.workloads):
            if isinstance(workload, Coupons | Log | Script):
                steps += workload.submissions(replace(context, index=index))
        for step in sorted(steps, key=lambda step: step.at_us):
            if body := body_of(step):
                self._record_cash_use(step.at_us, body)

    def _record_cash_use(self, at_us: int, body: tx.Body) -> None:
        """Record the accounts that one transaction, sent at ``at_us``, credits and debits."""
        if series := paid_series(body):
            self._record_holder_credits(at_us, series)
        elif isinstance(body, tx.Subscribe):
            self.first_credit_us.setdefault((body.securities_account, body.amount.asset), at_us)
        else:
            for leg in body.legs():
                self.debited.add((leg.source, leg.amount.asset))
                self.first_credit_us.setdefault((leg.target, leg.amount.asset), at_us)

    def _record_holder_credits(self, at_us: int, series: str) -> None:
        """Note a coupon or redemption as a cash credit to each account that ever had the series."""
        if series not in self._definitions:
            return
        currency = self._definitions[series].series.currency
        for account, asset in [*self._opening, *self.first_credit_us]:
            if asset == series:
                self.first_credit_us.setdefault((account, currency), at_us)


def _depends_on_steps(guess: CashGuess, uses: _CashUses) -> bool:
    """Whether other steps affect a guess: the planner chose the named account, or it chose the
    usual one although other transactions use the named one for cash."""
    if guess.choice.account == guess.named:
        return True
    holding = guess.named, guess.currency
    credit_us = uses.first_credit_us.get(holding)
    if guess.side == "from":  # the seller
        return credit_us is not None or holding in uses.debited
    # A buyer pays from the named account only as a fallback (``reserve``). So that account matters
    # only if it has received cash by the time of the deal.
    return bool(guess.choice.reserve) and credit_us is not None and credit_us <= guess.at_us


def _explanation(guess: CashGuess) -> str:
    cash = "gets the proceeds" if guess.side == "from" else "pays the price"
    remedy = f'{CASH_FIELDS[guess.side]} = "{guess.named}" or "{guess.usual}"'
    return f"other steps make it unclear which account {cash}; write {remedy}"
