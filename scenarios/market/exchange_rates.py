"""The exchange rates with which a run's results add up amounts in different currencies."""

from collections.abc import Iterable
from fractions import Fraction

from nodes.ledger.conventions.currencies import USD
from nodes.ledger.genesis import Genesis
from nodes.ledger.values.exchange_rates import DOLLAR_RATE
from scenarios.tables.genesis_spec import rates_per_usd
from scenarios.values.quotes import rounded_rate
from scenarios.workload.base import Workload
from scenarios.workload.days import Days


def stated_usd_rates(workloads: Iterable[Workload], genesis: Genesis) -> dict[str, Fraction]:
    """Currency -> its units per US dollar. Empty if the home currency has no rate.

    A rate is the first one of the ``days`` workload or, failing that, the latest in the genesis.
    """
    fixings = sorted(genesis.fx_fixes, key=lambda fixing: fixing.date)
    rates = {fixing.currency or genesis.currency: fixing.per_usd for fixing in fixings}
    for workload in workloads:
        if isinstance(workload, Days):
            stated = rates_per_usd(workload.pkr_per_usd, workload.per_usd)
            rates |= {code: rounded_rate(rate) for code, rate in stated}
    rates[USD] = DOLLAR_RATE
    return rates if genesis.currency in rates else {}
