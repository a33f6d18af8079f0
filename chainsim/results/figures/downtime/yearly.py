"""The downtime report of a validator set: hours without a quorum, their causes, and failovers.

Validators fail alone, or together with their city or owner. Only the mean times between failures
and to repair matter, except that standby sites assume exponential repair times. The result is
exact if that takes at most ``exact.MAX_STEPS``, and otherwise sampled, with a confidence interval.

A *contributor* is the time without a quorum in which exactly the named cities and owners are down,
so contributors don't overlap. With more than nine cities and owners, a bounded search finds them
and may miss one.

Under Besu's QBFT rules without ``consensus.qbft.early_round_change``, recovery after an outage
takes 1.44 times as long as the outage (``RECOVERY_PER_OUTAGE``). This assumes that operators don't
restart all validators, and that the proposer of the round in which they meet is up.

With ``calendar.hours``, the figures and ``expect.max_downtime_per_year`` count the opening hours of
the year from ``calendar.start``. Failures and repairs are taken to be equally likely at all times.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from math import log
from typing import Final, Literal

import msgspec
from msgspec.structs import replace

from chainsim.results.figures.downtime import exact
from chainsim.results.figures.downtime.model import (
    STEP,
    YEAR_HOURS,
    JointOutage,
    Layout,
    Unit,
    failure_units_of,
)
from chainsim.results.figures.downtime.standby import Case, standby_cases
from chainsim.results.figures.validators.coalitions import to_halt
from consensus.types import Bound
from scenarios.schema import Validator
from scenarios.tables.reliability_spec import Kind, Reliability
from scenarios.tables.standby_spec import Standby

MAX_CONTRIBUTORS: Final = 10
RECOVERY_PER_OUTAGE: Final = 1 / log(2)
"""The mean ratio of recovery time to outage under Besu's QBFT. A returning validator must time out
through every round that it missed, and rounds double in length. It catches up in the first round
that is longer than the outage, which takes between one and two times the outage."""

STANDBY_ASSUMPTIONS: Final = (
    "A validator with a standby resumes after its delay, unless that city or its owner is down. "
    "Repair times are exponential, and the validator moves back without downtime after a repair."
)


class Contributor(msgspec.Struct, frozen=True, kw_only=True):
    """The time without a quorum in which exactly these cities and owners are down."""

    cities: tuple[str, ...]
    """The cities that are down."""
    owners: tuple[str, ...]
    """The owners that are down."""
    validators: int
    """The number of other validators that must also have failed, each on its own."""
    least_reliable: tuple[str, ...]
    """The one of those validators that fails most often; empty if all are equal."""
    hours_per_year: float
    """The expected time in this state."""


class NoQuorum(msgspec.Struct, frozen=True, kw_only=True):
    """The expected time without a quorum."""

    hours_per_year: float
    """The expected time without a quorum."""
    method: Literal["exact", "estimate"]
    """``exact``, or ``estimate`` if the combinations of failures were sampled."""
    error_hours: float
    """Half the 95 % confidence interval of an estimate; 0 if exact."""
    outages_per_year: float
    """The expected number of losses of the quorum."""
    contributors: tuple[Contributor, ...]
    """Up to ten of the largest causes of the time without a quorum; they don't overlap."""


class Failover(msgspec.Struct, frozen=True, kw_only=True):
    """One kind of leader failure: its yearly rate, and the measured time without service."""

    leaders_in_a_row: int
    """The number of successive leaders that such a failure stops."""
    per_year: float
    """The expected number of such failures."""
    failed_kind: Kind
    """Whether a validator, a city or an owner failed in the simulation that measured the gap."""
    failed_name: str
    """The name of that validator, city or owner."""
    gap_us: int | None
    """The time without results during this failover; None if it could not be measured."""
    lower_bound: bool
    """Whether the measurement was stopped before results resumed."""


class EntryDowntime(msgspec.Struct, frozen=True, kw_only=True):
    """The expected time in which all entry nodes of some parties are down, with a quorum or not."""

    nodes: tuple[str, ...]
    """A set of entry nodes."""
    parties: tuple[str, ...]
    """The parties that name these nodes; empty if they are the default, ``clients.via``."""
    hours_per_year: float
    """The expected time in which all of them are down."""


class Downtime(msgspec.Struct, frozen=True, kw_only=True):
    """The expected downtime of a validator set in a year of 365 days."""

    hours_per_year: float
    """The time without a quorum or a leader, plus the recovery and the measured failover time.
    With a ``rotating_leader``, up to all of the degraded time comes on top."""
    availability: float
    """The share of time outside ``hours_per_year``."""
    no_quorum: NoQuorum
    """The time without a quorum, and its causes."""
    failover_hours_per_year: float | None
    """The yearly time spent replacing leaders; None if it could not be measured."""
    failovers: tuple[Failover, ...]
    """The failures of leaders, grouped by how many successive leaders they stop."""
    failover_problem: str
    """Empty, or the reason why a gap is unknown, and the total only a lower bound."""
    degraded_hours_per_year: float
    """The time with a quorum in which some, but not all, of the possible leaders are down."""
    rotating_leader: bool
    """Whether the lead moves with every block, so that gaps recur during the degraded time."""
    units: tuple[Unit, ...]
    """Every validator, city and owner that can fail, with its ``kind``, ``name``, ``mtbf_us``,
    ``mttr_us`` and ``validators``."""
    assumptions: tuple[str, ...]
    """The assumptions, as sentences."""
    recovery_hours_per_year: float = 0.0
    """Under Besu's rules, the time after a quorum returns in which validators climb to a common
    round; otherwise 0."""
    counted_hours_per_year: float = YEAR_HOURS
    """The hours of a year that the other figures count: all, or the market's opening hours."""
    entry_nodes: tuple[EntryDowntime, ...] | msgspec.UnsetType = msgspec.UNSET
    """Only with ``via``: the further downtime of parties that send through entry nodes, the longest
    first."""
    no_leader_hours_per_year: float = 0.0
    """The time in which a quorum is up, but no validator of ``consensus.leaders``."""

    @property
    def recurring_hours_per_year(self) -> float:
        """The time in which the service stops at each turn of a failed leader. How much of it is
        downtime depends on the load: a busy network reaches the next such turn almost at once."""
        return self.degraded_hours_per_year if self.rotating_leader else 0.0

    @property
    def is_lower_bound(self) -> bool:
        """Whether the true downtime may be longer than ``hours_per_year``."""
        return bool(self.failover_problem or self.recurring_hours_per_year)


def no_quorum(
    ids: Sequence[str],
    units: Sequence[Unit],
    seed: int = 1,
    fault_model: Bound = "byzantine",
    standbys: Mapping[str, Standby] = {},
) -> NoQuorum:
    """The expected yearly time in which ``ids`` lack a quorum; ``seed`` is for sampling."""
    return _joint_downtime(ids, units, standbys, to_halt(len(ids), fault_model), seed)


def entry_downtime(
    nodes: Sequence[Validator], parties: tuple[str, ...], reliability: Reliability, seed: int
) -> EntryDowntime:
    """The expected yearly time in which all the entry ``nodes`` of ``parties`` are down."""
    ids = tuple(node.id for node in nodes)
    hours: float = YEAR_HOURS  # if the parties have no node left
    if nodes:
        units, standbys = failure_units_of(nodes, reliability), standbys_of(nodes)
        hours = _joint_downtime(ids, units, standbys, len(ids), seed).hours_per_year
    return EntryDowntime(nodes=ids, parties=parties, hours_per_year=hours)


def standbys_of(nodes: Sequence[Validator]) -> dict[str, Standby]:
    """The standby sites of those nodes that have one, by id."""
    return {node.id: node.second_site for node in nodes if node.second_site}


def _joint_downtime(
    ids: Sequence[str], units: Sequence[Unit], standbys: Mapping[str, Standby], halt: int, seed: int
) -> NoQuorum:
    """The expected yearly time in which at least ``halt`` of the nodes are down."""
    from chainsim.results.figures.downtime import sampling

    total, error, is_exact = 0j, 0.0, True
    hours: dict[Contributor, float] = defaultdict(float)
    # Each case is one combination of standby cities that are down. Probabilities are complex: the
    # imaginary part carries the rate of outages, scaled by ``STEP`` (see ``model``).
    for case in standby_cases(units, standbys):
        layout = Layout(ids, case.outages, halt)
        solved = exact.no_quorum(layout)
        probability, spread = sampling.estimate(layout, seed) if solved is None else (solved, 0.0)
        total += case.probability * probability
        error += case.probability.real * spread
        is_exact = is_exact and solved is not None
        for part, combination in sampling.largest(layout):
            cause = _contributor(combination.failed, case, halt)
            hours[cause] += case.probability.real * part * YEAR_HOURS
    largest = sorted(hours.items(), key=lambda item: -item[1])[:MAX_CONTRIBUTORS]
    return NoQuorum(
        hours_per_year=total.real * YEAR_HOURS,
        method="exact" if is_exact else "estimate",
        error_hours=error * YEAR_HOURS,
        outages_per_year=max(0.0, total.imag / STEP),
        contributors=tuple(replace(cause, hours_per_year=part) for cause, part in largest),
    )


def _contributor(failed: Sequence[JointOutage], case: Case, halt: int) -> Contributor:
    """Describe a combination of failed cities and owners as a ``Contributor`` with zero hours."""
    covered = {id_ for unit in failed for id_ in unit.validators}
    needed = max(0, halt - len(covered))
    others = [
        outage
        for outage in case.outages
        if outage.kind == "validator" and outage.name not in covered
    ]
    others.sort(key=lambda unit: -unit.down.real)
    # Name only validators that are strictly less reliable than the first one that isn't needed.
    cutoff = others[needed].down.real if needed < len(others) else 1
    return Contributor(
        cities=tuple(
            sorted({*case.cities, *(outage.name for outage in failed if outage.kind == "city")})
        ),
        owners=tuple(sorted(unit.name for unit in failed if unit.kind == "owner")),
        validators=needed,
        least_reliable=tuple(unit.name for unit in others[:needed] if unit.down.real > cutoff),
        hours_per_year=0.0,
    )


def downtime(
    units: Sequence[Unit],
    quorum: NoQuorum,
    failovers: Sequence[Failover],
    problem: str,
    *,
    rotating: bool,
    climbs: bool = False,
    standbys: Mapping[str, Standby] = {},
    no_leader_hours: float = 0.0,
    fully_led_hours: float = YEAR_HOURS,
) -> Downtime:
    """The expected yearly downtime: time without a quorum or a leader, and in failovers.

    ``problem`` says why a failover couldn't be measured, if so. ``climbs`` adds the time given by
    ``RECOVERY_PER_OUTAGE``. ``fully_led_hours`` is the time in which a quorum and every validator
    that may lead are up.
    """
    recovery = RECOVERY_PER_OUTAGE * quorum.hours_per_year if climbs else 0.0
    # 3.6e9 microseconds are one hour.
    measured = sum(failover.per_year * (failover.gap_us or 0) for failover in failovers) / 3.6e9
    unknown = any(failover.gap_us is None for failover in failovers)
    stopped = quorum.hours_per_year + no_leader_hours
    hours = min(YEAR_HOURS, stopped + recovery + measured)
    assumptions = _assumptions(units, rotating=rotating, climbs=climbs)
    return Downtime(
        hours_per_year=hours,
        availability=1 - hours / YEAR_HOURS,
        no_quorum=quorum,
        failover_hours_per_year=None if unknown else measured,
        failovers=tuple(failovers),
        failover_problem=problem,
        degraded_hours_per_year=max(0.0, YEAR_HOURS - fully_led_hours - stopped),
        rotating_leader=rotating,
        units=tuple(units),
        assumptions=(*assumptions, STANDBY_ASSUMPTIONS) if standbys else assumptions,
        recovery_hours_per_year=recovery,
        no_leader_hours_per_year=no_leader_hours,
    )


def within_hours(year: Downtime, text: str, hours_per_day: float, days: int) -> Downtime:
    """Scale a year's downtime to the opening hours: ``hours_per_day`` on ``days`` business days.
    ``text`` names those hours in the report. Failures are equally likely at all times."""
    counted, quorum = hours_per_day * days, year.no_quorum

    def scaled[Scalable: msgspec.Struct](item: Scalable, *names: str) -> Scalable:
        values = {name: getattr(item, name) for name in names}
        return replace(item, **{k: v and v * counted / YEAR_HOURS for k, v in values.items()})

    parts = ("", "failover_", "degraded_", "recovery_", "counted_", "no_leader_")
    note = (
        f"Only opening hours count: {text} on {days} business days, {counted:,.0f} h a year. "
        "Failures and repairs are equally likely at all times."
    )
    return replace(
        scaled(year, *(f"{part}hours_per_year" for part in parts)),
        no_quorum=replace(
            scaled(quorum, "hours_per_year", "error_hours", "outages_per_year"),
            contributors=tuple(
                scaled(contributor, "hours_per_year") for contributor in quorum.contributors
            ),
        ),
        failovers=tuple(scaled(failover, "per_year") for failover in year.failovers),
        entry_nodes=year.entry_nodes
        and tuple(scaled(entry, "hours_per_year") for entry in year.entry_nodes),
        assumptions=(note, *year.assumptions),
    )


def _assumptions(units: Sequence[Unit], *, rotating: bool, climbs: bool) -> tuple[str, ...]:
    absent = [kind for kind in ("validator", "city", "owner") if all(u.kind != kind for u in units)]
    leaders = (
        "The leaders take turns. The lower total counts one failover for each failure of one that "
        "leaves a quorum. The upper total, which a busy network approaches, adds all degraded time."
        if rotating
        else "A leader stays until it fails."
    )
    return (
        (
            "Validators, cities and owners fail and are repaired independently. A validator is "
            "down while it, its city or its owner is. Figures are long-run means for 365 days."
        ),
        *([f"No {' or '.join(absent)} has failure times."] if absent else []),
        f"{leaders} Failovers are simulated one failure at a time, under a light steady load.",
        (
            f"Recovery after a quorum returns takes {RECOVERY_PER_OUTAGE:.2f} times the outage, "
            "unless operators restart all validators. Not counted: further rounds whose proposer "
            "is still down; partitions, overload, Byzantine and scripted faults."
            if climbs
            else "Not counted: recovery after a quorum returns (or a leader), which can be long if "
            "time-outs have doubled meanwhile; partitions, overload, Byzantine and scripted faults."
        ),
    )
