"""Warns if chainsim had to guess the cash account of a sale or an issue in a scenario.

Suppose that a bank buys a bond into its account at another custodian. The scenario's action (a
*verb*) names that account, but not where the cash comes from. The planner, which expands verbs into
transactions, must guess between the *named* account and the party's *usual* cash account (see
``scenarios.verbs.cash_accounts``). The same goes for a seller's proceeds.

A guess for the usual account gets no warning if the named account only ever holds securities.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from scenarios.plan.order import Holding, body_of
from scenarios.verbs.cash_accounts import CASH_FIELDS, CashGuess
from scenarios.workload.base import Context, Submission
from scenarios.workload.coupons import Coupons
from scenarios.workload.log import Log
from scenarios.workload.script import Script

MAX_EXPLAINED: Final = 5
"""The maximum number of different guesses that the warning explains."""


def cash_warnings(
    context: Context, guesses: Sequence[CashGuess], verb_steps: Sequence[Submission]
) -> Iterator[str]:
    """Yield at most one warning, which gives the field to write for each doubtful guess."""
    # Only the verbs of a file get a warning, not those typed into a running network.
    guesses = [guess for guess in guesses if not guess.verb.typed]
    if not guesses:
        return
    uses = _CashUses(context, verb_steps)
    alike: dict[tuple[str, str, str], list[CashGuess]] = {}
    for guess in guesses:
        if _needs_warning(guess, uses):
            alike.setdefault((guess.side, guess.named, guess.choice.account), []).append(guess)
    sentences = [_explanation(group) for group in list(alike.values())[:MAX_EXPLAINED]]
    if unexplained := sum(map(len, list(alike.values())[MAX_EXPLAINED:])):
        sentences.append(f"Further deals that need `pay_from` or `proceeds_to`: {unexplained:,}")
    if sentences:
        yield ". ".join(sentences)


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
        if isinstance(body, tx.CouponPay | tx.Redeem):
            self._record_holder_credits(at_us, body.series)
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


def _needs_warning(guess: CashGuess, uses: _CashUses) -> bool:
    """Whether a guess deserves a warning: the planner chose the named account, or it chose the
    usual one although other transactions use the named one for cash."""
    if guess.choice.account == guess.named:
        return True
    holding = guess.named, guess.currency
    credit_us = uses.first_credit_us.get(holding)
    if guess.side == "from":  # the seller
        return credit_us is not None or holding in uses.debited
    # The named account is only a buyer's fallback (`reserve`), and matters if it has cash by then.
    return bool(guess.choice.reserve) and credit_us is not None and credit_us <= guess.at_us


def _explanation(alike: list[CashGuess]) -> str:
    """The warning's sentence about a group of deals with the same guess."""
    guess = alike[0]
    named, usual = guess.named, guess.usual
    cash = "pays its proceeds into" if guess.side == "from" else "takes its price from"
    if guess.choice.account == named:
        choice = f"{cash} {named} instead of {usual}, because of other steps"
    elif guess.choice.reserve:
        choice = f"{cash} {usual}, or from {named} if only that account can pay"
    else:
        choice = f"{cash} {usual}, although a coupon or another step may use {named} for cash"
    remedy = f'write {CASH_FIELDS[guess.side]} = "{named}" or "{usual}"'
    if len(alike) > 1:
        remedy += f" in all {len(alike):,} such deals"
    return f'"{guess.verb}" {choice}; {remedy}'
