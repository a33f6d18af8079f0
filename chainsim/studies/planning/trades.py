"""Replaces a scenario's workload and faults with a steady stream of trades, for ``chainsim costs``.

A trade is a transfer of cash, or a DvP (delivery versus payment) of bonds against cash. The stream
runs through a warm-up, and then through the sample that is measured.
"""

from __future__ import annotations

from typing import Final, Literal

from msgspec.structs import replace

from nodes.ledger.genesis import Genesis
from scenarios.market.genesis import make_genesis
from scenarios.schema import Scenario
from scenarios.support.keys import Keys
from scenarios.tables.expect_spec import Expect
from scenarios.values.derived_ids import account_id
from scenarios.values.units import HOUR_US
from scenarios.workload.base import Context
from scenarios.workload.dvp import Dvp
from scenarios.workload.transfers import Transfers

Kind = Literal["transfer", "dvp"]

SAMPLE: Final = 200
MIN_SAMPLE: Final = 20
"""Trades to measure: ``SAMPLE``, or at low rates those of an hour but at least ``MIN_SAMPLE``."""
MIN_SAMPLE_US: Final = 10_000_000
MIN_BLOCKS: Final = 20
"""A sample also lasts at least ``MIN_SAMPLE_US``, and at least this many block intervals."""
WARM_UP_US: Final = 2_000_000


class Trades:
    """A fault-free scenario with a steady stream of transfers or DvP trades, to measure costs."""

    def __init__(self, scenario: Scenario, kind: Kind, per_hour: int) -> None:
        """Raises ``ValueError`` if the genesis doesn't allow such trades."""
        keys = Keys(scenario.seed, scenario.consensus.signatures)
        genesis = make_genesis(scenario, keys)
        wanted = Dvp if kind == "dvp" else Transfers
        # Copy the scenario's own workload of this kind, if it has one.
        own_workloads = (
            w for w in scenario.workload if isinstance(w, Transfers | Dvp) and type(w) is wanted
        )
        template = next(own_workloads, None) or (
            _default_dvp_workload(genesis) if kind == "dvp" else Transfers(rate=1, stop=0)
        )
        interval_us = scenario.consensus.block_interval
        start_us = 1_000_000
        # A DvP has three transactions (propose, accept, settle), each ``step`` apart.
        steps_us = 2 * template.step if isinstance(template, Dvp) else 0
        self.kind: Final = kind
        self.per_hour: Final = per_hour
        self.since_us: Final = start_us + steps_us + WARM_UP_US + 2 * interval_us
        """The end of the warm-up."""
        shortest_us = max(MIN_SAMPLE_US, MIN_BLOCKS * interval_us, 4 * steps_us)
        # The last term is the number of trades in ``shortest_us``, rounded up.
        count = max(MIN_SAMPLE, min(SAMPLE, per_hour), -(-shortest_us * per_hour // HOUR_US))
        stop_us = self.since_us + count * HOUR_US // per_hour
        workload = replace(
            template,
            rate=per_hour,
            start=start_us,
            stop=stop_us,
            arrivals="even",
            within_hours=None,
        )
        self.scenario: Final = replace(
            scenario,
            calendar=replace(scenario.calendar, hours=None, extension=None),
            workload=(workload,),
            faults=(),
            expect=Expect(),
            duration=stop_us + 1,
        )
        context = Context(genesis, keys, scenario.seed, stop_us, scenario.calendar.day)
        for problem in workload.problems(context):
            raise ValueError(problem.message)


def _default_dvp_workload(genesis: Genesis) -> Dvp:
    """A default DvP workload, in the bond series with the most dealers and exchanges as holders."""
    held = {(balance.account, balance.asset) for balance in genesis.balances}
    # A ``dealer`` is a bank, and a ``vasp`` an exchange.
    traders = [
        party.id
        for party in genesis.parties
        if (party.role == "dealer" or (party.role == "vasp" and party.licence == "LICENSED"))
        and (account_id(party.id, "cash"), genesis.currency) in held
    ]
    holders = {
        series.id: tuple(
            party for party in traders if (account_id(party, "bonds"), series.id) in held
        )
        for series in genesis.series
    }
    series = max(holders, key=lambda id_: len(holders[id_]), default="")
    if len(holders.get(series, ())) < 2:
        raise ValueError(
            "DvP needs two dealers or exchanges with a series in PARTY/bonds and cash in "
            "PARTY/cash: add a dvp workload to the scenario, or --set genesis.include=market"
        )
    return Dvp(rate=1, stop=0, series=series, between=holders[series], units=1)
