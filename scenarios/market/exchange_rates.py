"""The exchange rates with which a run's results add up amounts in different currencies."""

from collections.abc import Iterable
from typing import Final

from nodes.ledger.conventions.currencies import USD
from nodes.ledger.genesis import Genesis
from scenarios.tables.genesis_spec import rates_per_usd
from scenarios.values.units import ten_thousandths
from scenarios.workload.base import Workload
from scenarios.workload.days import Days

PAR_E4: Final = 10_000


def stated_usd_rates(workloads: Iterable[Workload], genesis: Genesis) -> dict[str, int]:
    """Currency -> its units per US dollar, in ten-thousandths. Empty if the home currency has no
    rate.

    A rate is the first one of the ``days`` workload or, failing that, the latest in the genesis.
    """
    fixings = sorted(genesis.fx_fixes, key=lambda fixing: fixing.date)
    rates = {fixing.currency or genesis.currency: fixing.rate_e4 for fixing in fixings}
    for workload in workloads:
        if isinstance(workload, Days):
            stated = rates_per_usd(workload.pkr_per_usd, workload.per_usd)
            rates |= {code: ten_thousandths(rate) for code, rate in stated}
    rates[USD] = PAR_E4
    return rates if genesis.currency in rates else {}
