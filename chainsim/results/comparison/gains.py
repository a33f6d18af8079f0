"""Values the differences in each party's holdings, to say who gained and who lost how much.

The same rule serves attacks and all other faults. It counts what a party owes, too. Otherwise an
issuer that failed to sell its bonds would seem to have lost the whole sum.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence

from chainsim.results.values.changes import Cost, Gain
from nodes.ledger.conventions.currencies import USD
from nodes.ledger.outcomes.current_prices import CurrentPrices


def issuers_debts(
    costs: Sequence[Cost], prices: CurrentPrices, owner: Callable[[str], str]
) -> Iterator[Cost]:
    """Yield the issuer's side of each difference in the holdings of a series. The sides cancel
    out if tokens only changed hands. ``owner`` gives the party of an account."""
    supply = Counter[str]()
    for cost in costs:
        supply[cost.asset] += cost.difference
    for asset, difference in supply.items():
        if (series := prices.series.get(asset)) and series.issuer_account:
            yield Cost(party=owner(series.issuer_account), asset=asset, difference=-difference)


def gains(costs: Iterable[Cost], prices: CurrentPrices) -> list[Gain]:
    """Return each party's net gain, the largest first and the largest loss last.

    Several currencies are added up in US dollars. An asset without a price or an exchange rate
    keeps a row of its own, so that nothing is left out.
    """
    quantities = Counter[tuple[str, str]]()
    for cost in costs:
        quantities[cost.party, cost.asset] += cost.difference
    values = [_in_cash(Gain(*holding, net), prices) for holding, net in quantities.items() if net]
    if len({value.asset for value in values}) > 1:
        values = [_in_dollars(value, prices) for value in values]
    totals = Counter[tuple[str, str]]()
    for value in values:
        totals[value.party, value.asset] += value.amount
    return [Gain(party, asset, total) for (party, asset), total in totals.most_common() if total]


def _in_cash(gain: Gain, prices: CurrentPrices) -> Gain:
    if gain.asset not in prices.series:
        return gain
    cash = prices.value_with_interest(gain.asset, abs(gain.amount))
    return gain if cash is None else _revalued(gain, *cash)


def _in_dollars(gain: Gain, prices: CurrentPrices) -> Gain:
    cents = prices.in_cents(gain.asset, abs(gain.amount))
    return gain if cents is None else _revalued(gain, USD, cents)


def _revalued(gain: Gain, currency: str, size: int) -> Gain:
    """The sign is applied after rounding, so that equal gains and losses stay equal."""
    return Gain(gain.party, currency, size if gain.amount > 0 else -size)
