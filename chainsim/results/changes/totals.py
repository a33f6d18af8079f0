"""Compares a run with the same run without faults, by receipt, by balance and by party."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import TypeVar

from chainsim.checks.context import CheckContext
from chainsim.checks.money.books import Books
from chainsim.results.changes.causes import Causes
from chainsim.results.changes.outcomes import Outcome, Outcomes
from chainsim.results.changes.pairs import Pair
from chainsim.results.changes.values import (
    MAX_ROWS,
    Cause,
    ChangedBalance,
    ChangedReceipt,
    Changes,
    Cost,
)
from chainsim.text.amounts import tokens_of, unit_of
from nodes.ledger.codes import OK

Holding = tuple[str, str]
"""(account or party, asset)."""
Row = TypeVar("Row", ChangedBalance, Cost)


def compare(
    undisturbed: Outcomes, disturbed: Outcomes, context: CheckContext, books: Books, late_us: int
) -> Changes:
    """The differences between two runs. ``context`` and ``books`` belong to the disturbed one. An
    amount counts as delayed if it arrives more than ``late_us`` later."""

    def owner(account: str) -> str:
        return books.accounts[account].owner if account in books.accounts else account

    found = Causes(undisturbed, disturbed, context, late_us)
    steps, differences, causes = found.pairs, found.differences, found.of_holdings()
    balances = [
        ChangedBalance(
            party=owner(key[0]),
            account=key[0],
            asset=key[1],
            partition=key[2],
            undisturbed=context.opening.get(key, 0) + undisturbed.moved[key],
            disturbed=context.opening.get(key, 0) + disturbed.moved[key],
            causes=causes.get(key[:2], (Cause("unknown"),)),
        )
        for key in sorted(undisturbed.moved.keys() | disturbed.moved.keys())
        if undisturbed.moved[key] != disturbed.moved[key]
    ]
    costs = _costs(balances, steps, owner, late_us)
    assets = {it.asset for it in costs} | {it.asset for it in balances}
    return Changes(
        receipts=tuple(_receipt(pair, cause) for pair, cause in differences[:MAX_ROWS]),
        balances=_largest(balances, lambda it: (abs(it.disturbed - it.undisturbed), 0)),
        costs=_largest(costs, lambda it: (abs(it.difference), it.delayed)),
        by_cause=dict(Counter(cause.kind for _, cause in differences).most_common()),
        balance_count=len(balances),
        cost_count=len(costs),
        units={id_: unit_of(it.terms) for id_, it in books.securities.items() if id_ in assets},
        decimals=dict(tokens_of(books.genesis)),
    )


def _receipt(pair: Pair, cause: Cause) -> ChangedReceipt:
    codes = pair.undisturbed.code, pair.disturbed.code
    if pair.is_deal:
        codes = codes[0] or "not settled", codes[1] or "not settled"
    return ChangedReceipt(
        party=pair.step.party,
        type=pair.step.type,
        source=pair.step.path.rstrip("."),
        planned_us=pair.step.at_us,
        undisturbed=codes[0],
        disturbed=codes[1],
        cause=cause,
    )


def _costs(
    balances: Iterable[ChangedBalance],
    steps: Iterable[Pair],
    owner: Callable[[str], str],
    late_us: int,
) -> list[Cost]:
    differences, delayed, longest_us = Counter[Holding](), Counter[Holding](), Counter[Holding]()
    for it in balances:
        differences[it.party, it.asset] += it.disturbed - it.undisturbed
    for pair in steps:
        delay_us = pair.disturbed.at_us - pair.undisturbed.at_us
        if delay_us > late_us and pair.undisturbed.code in (OK, "settled"):
            received = _received(pair.undisturbed, owner) & _received(pair.disturbed, owner)
            delayed.update(received)
            for holding in received:
                longest_us[holding] = max(longest_us[holding], delay_us)
    return [
        Cost(
            party=it[0],
            asset=it[1],
            difference=differences[it],
            delayed=delayed[it],
            longest_delay_us=longest_us[it],
        )
        for it in sorted(differences.keys() | delayed.keys())
        if differences[it] or delayed[it]
    ]


def _received(outcome: Outcome, owner: Callable[[str], str]) -> Counter[Holding]:
    """The net amounts that an outcome gave to parties."""
    net = Counter[Holding]()
    for it in outcome.postings:
        net[owner(it.account), it.asset] += it.delta
    return +net


def _largest(rows: Sequence[Row], size: Callable[[Row], tuple[int, int]]) -> tuple[Row, ...]:
    """Selects up to ``MAX_ROWS`` rows, taking the largest of each asset in turn."""
    counts = Counter[str]()

    def ranked() -> Iterator[tuple[int, Row]]:
        for row in sorted(rows, key=size, reverse=True):
            counts[row.asset] += 1
            yield counts[row.asset], row

    return tuple(row for _, row in sorted(ranked(), key=lambda it: it[0])[:MAX_ROWS])
