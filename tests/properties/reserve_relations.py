"""Compares what a run's summary says about shortfalls and halts with the blocks in its trace."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from itertools import groupby
from typing import TYPE_CHECKING, NamedTuple

from nodes.ledger.values.receipts import Receipt
from tests.properties.sites import RICE

if TYPE_CHECKING:
    from tests.properties.site_relations import Trial


class Moment(NamedTuple):
    """An accepted receipt, with the stock and the tokens of the commodity after it."""

    at_us: int
    receipt: Receipt
    stock: int
    tokens: int


def _moments(trial: Trial) -> Iterator[Moment]:
    """The stock is the ledger's own note in its receipts, and the tokens are the sum of all
    postings. The summary uses neither for a redemption."""
    facts, stock, tokens = trial.facts, 0, 0
    for height, block in sorted(facts.agreed_chain.items()):
        for receipt in (*block.receipts, *block.system_receipts):
            if receipt.code != "OK":
                continue
            data = dict(receipt.data)
            changes = [posting.delta for posting in receipt.postings if posting.asset == RICE]
            tokens += sum(changes)
            if "fine_units" in data and (changes or data.get("series") == RICE):
                stock = int(data["fine_units"])
            yield Moment(facts.executed_us[height], receipt, stock, tokens)


def _delivered(moments: list[Moment], type_: str) -> int:
    """The quantity by which receipts of one type lowered the holdings of the giving accounts."""
    total = 0
    for moment in moments:
        changes = Counter()
        for posting in moment.receipt.postings:
            if moment.receipt.type == type_ and posting.asset == RICE:
                changes[posting.account] -= posting.delta
        total += (+changes).total()
    return total


def shortfalls_are_told(trial: Trial) -> Iterator[str]:
    """The summary has each period in which the tokens exceed the stock, with its amounts. The
    verdict and the figure follow them."""
    summary, moments = trial.summary, list(_moments(trial))
    if not any(moment.tokens for moment in moments):
        return
    periods = [list(same) for _, same in groupby(moments, lambda each: each.stock < each.tokens)]
    expected = []
    for period, following in zip(periods, [*periods[1:], None], strict=True):
        if period[0].stock < period[0].tokens:
            lowest_ppm = min(10**6 * moment.stock // moment.tokens for moment in period)
            missing = max(moment.tokens - moment.stock for moment in period)
            sold, redeemed = (
                _delivered(period, "DVP_SETTLE"),
                _delivered(period, "COMMODITY_REDEEM"),
            )
            until_us = following[0].at_us if following else None
            expected.append((period[0].at_us, until_us, lowest_ppm, missing, sold, redeemed))
    told = [
        (
            each.from_us,
            each.until_us,
            each.lowest.backed_ppm,
            each.max_missing,
            each.sold,
            each.redeemed,
        )
        for each in summary.shortfalls
    ]
    yield "" if Counter(told) == Counter(expected) else f"the summary has {told}, not {expected}"
    if bool(expected) != ("shortfall" in summary.outcome.concerns):
        yield f"{len(expected)} shortfalls give the concerns {summary.outcome.concerns}"
    figure = summary.measured["lowest_share_backed_ppm"].value
    if figure != min((shortfall[2] for shortfall in expected), default=10**6):
        yield f"the lowest share backed is {figure}, despite {expected}"


def halts_are_told(trial: Trial) -> Iterator[str]:
    """The business events have each halt and each resumption, with its series and time."""
    types = "SERIES_HALT", "SERIES_RESUME"
    expected = Counter(
        (moment.at_us, moment.receipt.type, dict(moment.receipt.data)["series"])
        for moment in _moments(trial)
        if moment.receipt.type in types
    )
    acts = trial.summary.highlights.all_acts
    rulings = (act for act in acts if act.kind == "ruling" and act.type in types)
    told = Counter((act.first_us, act.type, act.series) for act in rulings)
    if told or expected:
        yield "" if told == expected else f"the events have {told}, not {expected}"
