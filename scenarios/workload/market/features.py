"""The registry of the generators with which the ``market`` workload fuzzes the ledger.

A *feature* generates one kind of market activity, such as auctions. It declares the transaction
types that it sends, and the parties that it needs in the genesis (the ledger's initial state).

To generate a new type of transaction, send it from a generator and list it in the ``FEATURES`` of
that module. ``near_misses.py`` then makes invalid variants of it too. A new instrument needs an
entry in ``terms.TERMS``.
"""

from collections.abc import Callable, Iterator
from typing import Final

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.conventions.currencies import USD
from nodes.ledger.values.records import EXCHANGE, REGISTRAR
from scenarios.workload.market import (
    auctions,
    commodities,
    credit,
    governance,
    halts,
    limits,
    offers,
    parties,
    payments,
    queues,
    rulings,
    servicing,
)
from scenarios.workload.market.cycle import Cycle, Feature
from scenarios.workload.market.participants import Participants
from scenarios.workload.market.plan import ROUNDS_PER_DAY, UNKNOWN, Plan

NEEDS: Final[dict[str, Callable[[Participants], object]]] = {
    "two traders": lambda p: len(p.traders) > 1,
    "a dealer": lambda p: p.trading("dealer"),
    "a custodian": lambda p: p.trading("dealer", EXCHANGE),
    "a client of an exchange": lambda p: any(t.exchange for t in p.trading("investor")),
    "a ministry": lambda p: p.treasury,
    "a licensor": lambda p: p.pvara,
    "a registrar": lambda p: p.first(REGISTRAR),
    "a vault": lambda p: p.first("vault"),
    "an investor without an account": lambda p: p.idle,
    "a holding of a series": lambda p: p.has_holding,
    "a second currency": lambda p: p.has_second_currency,
    "a ministry or licensor": lambda p: p.mof or p.pvara,
}
"""The conditions on the genesis that a feature can need, each with its test.

Traders, dealers and custodians must have an account. So must "a ministry": ``p.treasury`` is its
account, and ``p.mof`` the party. The roles ``mof``, ``pvara`` and ``secp`` are the ministry of
finance, the licensor of exchanges and the registrar of companies.
"""

FEATURES: Final[dict[str, Feature]] = {
    "holidays": governance.FEATURES["holidays"],
    "pauses": rulings.FEATURES["pauses"],
    **payments.FEATURES,
    **queues.FEATURES,
    **auctions.FEATURES,
    **servicing.FEATURES,
    **offers.FEATURES,
    **commodities.FEATURES,
    **credit.FEATURES,
    **limits.FEATURES,
    **halts.FEATURES,
    **rulings.FEATURES,
    **parties.FEATURES,
    **governance.FEATURES,
}
"""The features by name, in the order in which they generate their transactions. Holidays and pauses
of the whole ledger come first, because all other activity must be scheduled around them."""

_HOLDING: Final = "a holding of a series"
_SKIPPED_WITHOUT: Final = {
    "pauses": ("pauses", "a ministry or licensor"),
    "freezes": ("forced transfers", "a licensor"),
    "sanctions": ("bars and suspensions", "a licensor"),
    "credit": ("credit", _HOLDING),
    **{name: (name, _HOLDING) for name in ("transfers", "trades", "fails", "buybacks", "tenders")},
}
"""Feature -> (what is skipped, the key in ``NEEDS`` whose lack causes that). What is skipped is the
whole feature, or a part such as the forced transfers of "freezes"."""


def open_days(plan: Plan) -> None:
    """Generate the central bank's transactions that open each business day and fix its exchange
    rates. Now and then (``cycle.misses``) a fixing is deliberately too early, missing or invalid.
    ``cycle.add`` plans just a transaction, ``put`` may add an invalid variant of it, and ``wrong``
    plans a random few of the given invalid ones."""
    sbp = plan.participants.sbp  # the central bank
    for day in range(plan.days):
        cycle = Cycle(plan, day * ROUNDS_PER_DAY)
        cycle.put(sbp, tx.DayOpen(date=cycle.today))
        # The dollar costs 270 to 290 in the home currency; rates are in ten-thousandths.
        fixing = tx.FxFixing.of(cycle.today, plan.rate_between(2_700_000, 2_900_000))
        if cycle.misses() and plan.one_in(3):  # sent with the opening, so it may arrive too early
            cycle.add(sbp, fixing)
        elif not (cycle.misses() and plan.one_in(4)):  # a few days get no fixing at all
            cycle.wait()
            cycle.put(sbp, fixing)
            for currency in plan.genesis.currencies:
                if currency not in (plan.genesis.currency, USD):
                    rate = plan.rate_between(3_000, 1_600_000)
                    cycle.put(sbp, tx.FxFixing.of(cycle.today, rate, currency))
            # Sometimes fix the rate a second time, or for an unknown currency.
            if plan.one_in(4):
                cycle.wrong(
                    sbp,
                    [
                        tx.FxFixing(date=cycle.today, rate_e4=fixing.rate_e4 + 1),
                        replace(fixing, currency=plan.pick(USD, UNKNOWN)),
                    ],
                )


def unmet(feature: Feature, participants: Participants) -> list[str]:
    """The prerequisites of a kind of market activity, such as "a dealer", that genesis lacks."""
    return [need for need in feature.needs if not NEEDS[need](participants)]


def excluded(name: str, participants: Participants) -> Iterator[str]:
    """Describe the feature ``name``, or a part of it, if the genesis lacks what it needs. Yields at
    most one text, like "commodities (needs a vault)"."""
    if lacking := unmet(FEATURES[name], participants):
        yield f"{name} (needs {' and '.join(lacking)})"
    elif name in _SKIPPED_WITHOUT:
        part, need = _SKIPPED_WITHOUT[name]
        if not NEEDS[need](participants):
            yield f"{part} (needs {need})"
