"""Values the differences in each party's holdings, to say who gained and who lost how much."""

from collections import Counter
from collections.abc import Iterable

from chainsim.results.values.changes import Cost, Gain
from nodes.ledger.conventions.currencies import USD
from nodes.ledger.outcomes.current_prices import CurrentPrices


def gains(costs: Iterable[Cost], prices: CurrentPrices) -> list[Gain]:
    """Return each party's net gain, the largest first and the largest loss last.

    Several currencies are added up in US dollars. An asset without a price or an exchange rate
    keeps a row of its own, so that nothing is left out.
    """
    values = []
    for cost in costs:
        if cost.difference:
            values.append(_in_cash(Gain(cost.party, cost.asset, cost.difference), prices))
    if len({value.asset for value in values}) > 1:
        values = [_in_dollars(value, prices) for value in values]
    totals = Counter[tuple[str, str]]()
    for value in values:
        totals[value.party, value.asset] += value.amount
    return [Gain(party, asset, total) for (party, asset), total in totals.most_common() if total]


def _in_cash(gain: Gain, prices: CurrentPrices) -> Gain:
    cash = prices.value(gain.asset, abs(gain.amount)) if gain.asset in prices.series else None
    return gain if cash is None else _revalued(gain, *cash)


def _in_dollars(gain: Gain, prices: CurrentPrices) -> Gain:
    cents = prices.in_cents(gain.asset, abs(gain.amount))
    return gain if cents is None else _revalued(gain, USD, cents)


def _revalued(gain: Gain, currency: str, size: int) -> Gain:
    """The sign is applied after rounding, so that equal gains and losses stay equal."""
    return Gain(gain.party, currency, size if gain.amount > 0 else -size)
