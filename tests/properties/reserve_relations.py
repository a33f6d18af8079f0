"""Compares what a run's summary says about shortfalls and halts with the blocks in its trace."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from itertools import groupby
from typing import TYPE_CHECKING, NamedTuple

from chainsim.results.values.spans import NEVER_US
from nodes.ledger.transactions import decode_body
from nodes.ledger.values.receipts import Receipt
from scenarios.plan.order import body_of
from tests.properties.sites import RICE

if TYPE_CHECKING:
    from tests.properties.site_relations import Trial


class Moment(NamedTuple):
    """An accepted receipt or a vault's count, with the stock and the tokens after it."""

    at_us: int
    receipt: Receipt | None
    stock: int
    tokens: int


def _receipts(trial: Trial) -> Iterator[tuple[int, Receipt]]:
    for height, block in sorted(trial.facts.agreed_chain.items()):
        for receipt in (*block.receipts, *block.system_receipts):
            if receipt.code == "OK":
                yield trial.facts.executed_us[height], receipt


def _counts(trial: Trial) -> Iterator[tuple[int, int, int | None]]:
    """The time and the stock of each ``attest``, and the total redeemed that its report states."""
    for row in trial.tables.requests.rows:
        if not (row.plan and row.plan.verb and row.plan.verb.spec.attest) or row.is_superseded:
            continue
        if row.position is None:
            yield row.start_us, body_of(row.plan).amount, None
        elif row.succeeded:
            height, index = row.position
            report = decode_body(trial.facts.agreed_chain[height].batch.requests[index].operation)
            yield row.start_us, report.amount, report.redeemed


def _moments(trial: Trial) -> Iterator[Moment]:
    """The stock is the last count less the postings of later redemptions, and the tokens are the
    sum of all postings. The summary doesn't use the postings for either."""
    counts = sorted(_counts(trial), key=lambda count: count[0])
    total = redeemed = tokens = changed_us = 0
    is_counted = False
    for at_us, receipt in (*_receipts(trial), (NEVER_US, None)):
        while counts and counts[0][0] <= at_us and (counts[0][2] or 0) <= redeemed:
            counted_us, stock, included = counts.pop(0)
            total, is_counted = stock + (redeemed if included is None else included), True
            changed_us = max(changed_us, counted_us)
            yield Moment(changed_us, None, total - redeemed, tokens)
        if receipt is None:
            return
        data = dict(receipt.data)
        change = sum(posting.delta for posting in receipt.postings if posting.asset == RICE)
        tokens += change
        if receipt.type == "COMMODITY_REDEEM":
            redeemed -= change
        # Once a vault has counted, no verb plans an attestation, so this one is older.
        is_attested = receipt.type == "VAULT_ATTEST" and data["series"] == RICE and not is_counted
        if is_attested:
            total = int(data["fine_units"]) + redeemed
        if change or is_attested:
            changed_us = at_us
        yield Moment(at_us, receipt, total - redeemed, tokens)


def _delivered(moments: list[Moment], type_: str) -> int:
    """The quantity by which receipts of one type lowered the holdings of the giving accounts."""
    total = 0
    for moment in moments:
        changes = Counter()
        for posting in moment.receipt.postings if moment.receipt else ():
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
            lowest_ppm = min(
                10**6 * max(0, each.stock) // each.tokens for each in period if each.tokens
            )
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
    acts = [act for act in summary.highlights.all_acts if act.kind == "redemption"]
    listed = sum(act.amounts[0].amount for act in acts)
    if listed != sum(shortfall[5] for shortfall in expected):
        yield f"the events list redemptions of {listed}, despite {expected}"
    if bool(expected) != ("shortfall" in summary.outcome.concerns):
        yield f"{len(expected)} shortfalls give the concerns {summary.outcome.concerns}"
    figure = summary.measured["lowest_share_backed_ppm"].value
    if figure != min((shortfall[2] for shortfall in expected), default=10**6):
        yield f"the lowest share backed is {figure}, despite {expected}"


def halts_are_told(trial: Trial) -> Iterator[str]:
    """The business events have each halt and each resumption, with its series and time."""
    types = "SERIES_HALT", "SERIES_RESUME"
    expected = Counter(
        (at_us, receipt.type, dict(receipt.data)["series"])
        for at_us, receipt in _receipts(trial)
        if receipt.type in types
    )
    acts = trial.summary.highlights.all_acts
    rulings = (act for act in acts if act.kind == "ruling" and act.type in types)
    told = Counter((act.first_us, act.type, act.series) for act in rulings)
    if told or expected:
        yield "" if told == expected else f"the events have {told}, not {expected}"
