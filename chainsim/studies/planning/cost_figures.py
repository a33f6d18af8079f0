"""The result of ``chainsim costs``: measured traffic, CPU work and disk use, projected over years.

``costs.py`` measures one run under load, and one of the *idle* network. The first is extrapolated
to the market hours of the projected years (the ``Horizon``), and the second to all other hours.
"""

from collections.abc import Callable
from fractions import Fraction
from functools import partial

import msgspec
from msgspec.structs import replace

from chainsim.results.values.steady_load import Bottleneck
from chainsim.studies.planning.disk_use import DiskUse, State
from chainsim.studies.planning.horizon import ALWAYS_OPEN, Horizon, Period
from chainsim.studies.planning.trades import Kind
from chainsim.studies.planning.usage import Work, combined
from consensus.types import NodeId


class Idle(msgspec.Struct, frozen=True, kw_only=True):
    """Resource use without load: status messages, heartbeats and any empty blocks."""

    virtual_time_us: int = 0
    """The duration of the idle run; 0 if none was needed."""
    lines: dict[str, int] = {}
    """The bytes sent on each link between cities, as in ``Costs.lines``."""
    work: dict[NodeId, Work] = {}
    archive_bytes: int = 0

    def deduct(self, length_us: int, amount: int, idle: int) -> int:
        """Subtracts from ``amount`` what the idle network uses in ``length_us``. ``idle`` is the
        idle run's total of the same quantity."""
        return max(0, amount - idle * length_us // max(1, self.virtual_time_us))


class YearCosts(msgspec.Struct, frozen=True, kw_only=True):
    """The transactions and traffic of one projected year, and the disk space at its end."""

    year: int
    business_days: int
    transactions: int
    traffic_bytes: int
    between_cities_bytes: int
    archive_bytes: int
    state_bytes: int
    validator_disk_bytes: int


class Costs(msgspec.Struct, frozen=True, kw_only=True):
    """Resource use in the measured period. Traffic excludes TLS and TCP overhead."""

    virtual_time_us: int
    """The measured time: the run's window, its opening hours, or a sample of trades."""
    final: int
    """The number of transactions that became final."""
    blocks: int
    """The number of blocks."""
    lines: dict[str, int]
    """Bytes sent per link (``karachi > dubai``), including client traffic."""
    work: dict[NodeId, Work]
    """The signatures, verifications and CPU time of each node."""
    chain_bytes: int
    """Size of all blocks, without the framing of the block file."""
    state_bytes: int
    """Final size of the ledger state and reply table, which a joining validator must fetch."""
    grown_bytes: int
    """Growth of the ledger state; excludes the reply table, which is bounded."""
    offered: int = 0
    """The number of transactions that were due to be sent."""
    failed: int = 0
    """Executed transactions that the ledger refused; they leave less state than successful ones."""
    sustained: bool = True
    """False if the backlog grew or, without a steady load, requests were left open. The figures
    then cover only the transactions that got through."""
    bottleneck: Bottleneck | None = None
    """The untested candidates for the limit on throughput, if the load was not sustained."""
    archive_bytes_per_year: int = 0
    """The growth, in the first year, of an archive of every block with its receipts and
    certificate. Only the ``archive/`` of a deployed node keeps old blocks."""
    validator_disk_bytes: int = 0
    """The peak size of a validator's files with today's state, reached while it writes a new
    snapshot. A validator prunes old blocks."""
    validator_disk_bytes_after_a_year: int = 0
    """That peak with the state after a year."""
    signatures: str = "ed25519"
    """The signature scheme of the measured run."""
    trade_kind: Kind | None = None
    """With ``--trades``, the value of ``--kind``."""
    trades_per_day: int | None = None
    """The simulated rate of trades; None for the scenario's own workload."""
    source: str = ""
    """A description of the measured scenario: its name, file or run folder."""
    validator_disk: DiskUse = DiskUse()
    """The parts of ``validator_disk_bytes``."""
    validator_disk_after_a_year: DiskUse = DiskUse()
    """The parts of ``validator_disk_bytes_after_a_year``."""
    state_entries: int = 0
    """The number of keys in ``state_bytes``."""
    state_entries_after_a_year: int = 0
    """The number of keys in the state after a year."""
    horizon: Horizon = ALWAYS_OPEN
    """The years, business days and market hours that are priced."""
    idle: Idle = Idle()
    """The measurements of the network without load."""
    years: tuple[YearCosts, ...] = ()
    """The projection for each year."""

    def scaled(self, period: Period, amount: int, idle: int = 0) -> int:
        """Extrapolates to ``period``: ``amount`` (measured under load) over its market hours, plus
        ``idle`` (measured without load) over its other hours."""
        return round(
            Fraction(amount * period.market_us, max(1, self.virtual_time_us))
            + Fraction(idle * period.idle_us, max(1, self.idle.virtual_time_us))
        )

    def per_day(self, amount: int, idle: int = 0) -> int:
        """Scales measured amounts to the 24 hours of a business day."""
        return self.scaled(self.horizon.business_day, amount, idle)

    def traffic(self, period: Period) -> dict[str, int]:
        """The bytes sent on each link in ``period``."""
        busy, idle = self.lines, self.idle.lines
        return {
            link: self.scaled(period, busy.get(link, 0), idle.get(link, 0)) for link in busy | idle
        }

    def work_in(self, period: Period) -> dict[NodeId, Work]:
        """The work of each node in ``period``."""
        return self._with_idle_work(partial(self.scaled, period))

    def without_idle(self, closed_us: int) -> Costs:
        """These costs without ``closed_us`` of idle time, such as the hours in which the market was
        closed. A negative ``closed_us`` adds idle time."""
        deduct, busy, idle = partial(self.idle.deduct, closed_us), self.lines, self.idle.lines
        return replace(
            self,
            virtual_time_us=self.virtual_time_us - closed_us,
            lines={link: deduct(busy.get(link, 0), idle.get(link, 0)) for link in busy | idle},
            work=self._with_idle_work(deduct),
        )

    def _with_idle_work(self, formula: Callable[[int, int], int]) -> dict[NodeId, Work]:
        """Combines each node's work under load with its idle work, as ``formula(busy, idle)``."""
        idle = self.idle.work
        return {
            id_: combined(formula, work, idle.get(id_, Work())) for id_, work in self.work.items()
        }


def cities_of(link: str) -> tuple[str, str]:
    """The sending and the receiving city in a key of ``Costs.lines``, such as "karachi > dubai"."""
    sender, _, receiver = link.partition(" > ")
    return sender, receiver


def is_between_cities(link: str) -> bool:
    """Whether a key of ``Costs.lines`` names two different cities."""
    sender, receiver = cities_of(link)
    return sender != receiver


def with_yearly_projection(
    costs: Costs, now: State, growth: State, stored: int, disk: Callable[[State, State], DiskUse]
) -> Costs:
    """Adds the projected traffic and disk use of each year to ``costs``.

    The measurement left a state of the size ``now``. Each repetition adds ``growth`` to it, and
    ``stored`` bytes to the archive. ``disk`` estimates disk use from a state and its growth.
    """
    horizon, years, states = costs.horizon, [], []
    for number, year in enumerate(horizon.years, 1):
        this_year, so_far = horizon.period([year]), horizon.period(horizon.years[:number])
        entries, size = costs.scaled(so_far, growth.entries), costs.scaled(so_far, growth.size)
        states.append(State(now.entries + entries, now.size + size))
        traffic = costs.traffic(this_year)
        years.append(
            YearCosts(
                year=number,
                business_days=year.business_days,
                transactions=costs.scaled(this_year, costs.final),
                traffic_bytes=sum(traffic.values()),
                between_cities_bytes=sum(
                    traffic[link] for link in traffic if is_between_cities(link)
                ),
                archive_bytes=costs.scaled(so_far, stored, costs.idle.archive_bytes),
                state_bytes=states[-1].size,
                validator_disk_bytes=disk(states[-1], growth).total,
            )
        )
    today, later = disk(now, State(0, 0)), disk(states[0], growth)
    return replace(
        costs,
        archive_bytes_per_year=years[0].archive_bytes,
        validator_disk_bytes=today.total,
        validator_disk_bytes_after_a_year=later.total,
        validator_disk=today,
        validator_disk_after_a_year=later,
        state_entries=now.entries,
        state_entries_after_a_year=states[0].entries,
        years=tuple(years),
    )
