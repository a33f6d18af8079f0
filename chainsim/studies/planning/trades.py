"""Replaces a scenario's workload and faults with a steady stream of trades, for ``chainsim costs``.

A trade is a transfer of cash, or a DvP (delivery versus payment) of bonds against cash. The stream
runs through a warm-up, and then through the sample that is measured.

A market's own securities may be issued only later, run out, or have limits that refuse trades, and
a refused trade costs less than a settled one. So DvP trades are in a *stand-in* bond, between new
accounts that have enough of it and of cash.
"""

import datetime
from decimal import Decimal
from typing import Final, Literal

from msgspec.structs import replace

from nodes.ledger.conventions.currencies import PKR
from nodes.ledger.values.records import MINISTRY, Series
from scenarios.market.genesis import cheap_genesis, cheap_keys
from scenarios.schema import Scenario
from scenarios.tables.expect_spec import Expect
from scenarios.tables.genesis_spec import AccountSpec, SeriesSpec
from scenarios.values.derived_ids import account_id, fitted_id
from scenarios.values.money import Amount, show_amount
from scenarios.values.units import HOUR_US
from scenarios.workload.base import Context
from scenarios.workload.dvp import Dvp
from scenarios.workload.trades import traders_of
from scenarios.workload.transfers import Transfers

Kind = Literal["transfer", "dvp"]

SAMPLE: Final = 200
MIN_SAMPLE: Final = 20
"""Trades to measure: ``SAMPLE``, or at low rates those of an hour but at least ``MIN_SAMPLE``."""
MIN_SAMPLE_US: Final = 10_000_000
MIN_BLOCKS: Final = 20
"""A sample also lasts at least ``MIN_SAMPLE_US``, and at least this many block intervals."""
WARM_UP_US: Final = 2_000_000

ACCOUNT: Final = "dvp-x"
DENOMINATION: Final = 10_000_000
FUNDS: Final = 1_000_000 * DENOMINATION
"""The opening bonds and cash of each trader's new account, in minor units: a million trades."""
MAX_TRADERS: Final = 100
"""A limit on the new accounts, so that they don't inflate the state of a market of investors."""


class Trades:
    """A fault-free scenario with a steady stream of transfers or DvP trades, to measure costs."""

    def __init__(self, scenario: Scenario, kind: Kind, per_hour: int) -> None:
        """Raises ``ValueError`` if the genesis doesn't allow such trades."""
        # Follow the scenario's own workload of this kind, if it has one.
        template: Dvp | Transfers
        if kind == "dvp":
            own = next((load for load in scenario.workload if type(load) is Dvp), None)
            scenario, template = _with_funded_dvp(scenario, own)
        else:
            transfers = (load for load in scenario.workload if type(load) is Transfers)
            template = next(transfers, Transfers(rate=1, stop=0))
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
            template.at_rate(per_hour),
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
        genesis, keys = cheap_genesis(scenario), cheap_keys(scenario)
        context = Context(genesis, keys, scenario.seed, stop_us, scenario.calendar.day)
        for problem in workload.problems(context):
            raise ValueError(problem.message)


def _with_funded_dvp(scenario: Scenario, own: Dvp | None) -> tuple[Scenario, Dvp]:
    """Returns the scenario with a stand-in bond and funded accounts, and a workload that trades it.
    The workload keeps the parties and the steps of ``own``, the scenario's DvP workload, if any."""
    genesis, day_us = cheap_genesis(scenario), scenario.calendar.day
    context = Context(
        genesis,
        cheap_keys(scenario),
        scenario.seed,
        scenario.duration,
        day_us,
        workloads=scenario.workload,
    )
    model = context.series(own.series) if own else None
    model = model or next((defined.series for defined in context.definitions().values()), None)
    if model is None:
        raise ValueError(
            "DvP needs a security, but the market has none: add a bond to genesis.series, or "
            "--set genesis.include=market"
        )
    ministry = context.sender(MINISTRY)
    issuer = AccountSpec(id=account_id(ministry, ACCOUNT), owner=ministry)
    bond = _stand_in_bond(model, issuer.id, genesis.first_business_day)
    traders = _choose_traders(context, own.between if own else ())
    custodians = {party.id: party.custodian for party in genesis.parties}
    balance = tuple(show_amount(Amount(FUNDS, asset)) for asset in (bond.id, model.currency))
    accounts = (
        AccountSpec(
            id=account_id(id_, ACCOUNT),
            owner=id_,
            custodian=custodians[id_] or None,
            balance=balance,
        )
        for id_ in traders
    )
    stated = scenario.genesis
    funded = replace(
        stated, series=(*stated.series, bond), accounts=(*stated.accounts, issuer, *accounts)
    )
    workload = Dvp(
        rate=1, stop=0, series=bond.id, between=traders, securities=ACCOUNT, cash=ACCOUNT, units=1
    )
    # Costs hardly depend on the price, and a stated one spares the plan a valuation of each trade.
    workload = replace(workload, lowest=Decimal(94), highest=Decimal(98))
    if own:
        steps = ("step", "deadline", "cancel_one_in", "queue")
        workload = replace(workload, **{field: getattr(own, field) for field in steps})
    return replace(scenario, genesis=funded), workload


def _stand_in_bond(model: Series, issuer_account: str, first_day: datetime.date) -> SeriesSpec:
    """A bond in the currency of ``model``, without limits on holders and outside the cap."""
    issued = first_day.replace(day=1)  # Every year has this date, unlike 29 February.
    id_ = fitted_id(model.id, "-x")  # Each trade stores the id, so its length is a cost too.
    return SeriesSpec(
        id=id_,
        instrument="pib" if model.currency == PKR else "bond",  # The first rules have only PIBs.
        issue_date=issued,
        maturity_date=issued.replace(year=issued.year + 3),
        denomination=f"{DENOMINATION} {id_}",
        issuer_account=issuer_account,
        currency=model.currency,
        coupon=Decimal(5),
    )


def _choose_traders(context: Context, named: tuple[str, ...]) -> tuple[str, ...]:
    """The parties that trade: those that are ``named``, or else the opening holders of securities,
    or else any that the ledger lets trade. Raises ``ValueError`` if there are no two."""
    genesis, allowed = context.genesis, traders_of(context)
    owners = {account.id: account.owner for account in genesis.accounts}
    holders = {
        owners[row.account] for row in genesis.balances if row.asset not in genesis.currencies
    }
    for group, limit in ((set(named), None), (holders, MAX_TRADERS), (set(allowed), MAX_TRADERS)):
        if len(traders := [id_ for id_ in allowed if id_ in group]) >= 2:
            return tuple(traders[:limit])
    raise ValueError(
        "DvP needs two banks, licensed exchanges or their investors, each with an account: add "
        'one to genesis.parties, like { id = "north", role = "bank" }'
    )
