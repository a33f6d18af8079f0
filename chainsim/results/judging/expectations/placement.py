"""Judges the expectations about where validators are and who owns them.

An *expectation* is a condition in a scenario's ``[expect]`` table. ``halt_alone_never`` and
``fork_alone_never`` demand that no single role, city or owner has enough validators to do that
harm. ``max_downtime_per_year`` bounds the downtime that follows from the validators' failure rates.
None of them depends on the transactions of the run.

Each function returns an ``ExpectationLine``, in which ``covered`` says what was examined, and
``doubt`` is a warning that accompanies a pass.
"""

from collections import Counter
from collections.abc import Sequence
from typing import Final, Literal

import msgspec

from chainsim.results.figures.downtime.model import YEAR_HOURS
from chainsim.results.figures.downtime.yearly import Downtime
from chainsim.results.figures.validators.coalitions import closest, to_fork, to_halt, to_hold_lead
from chainsim.results.values.summary import ExpectationLine, Shown
from chainsim.results.wording.downtime import NO_LEADER, cause, length
from chainsim.support.text.names import names
from chainsim.support.text.quantities import plural
from consensus.types import Committee
from scenarios.schema import Scenario
from scenarios.tables.expect_spec import Group
from scenarios.tables.reliability_spec import OVERRIDES
from scenarios.tables.table import ROLES
from scenarios.values.units import HOUR_US, show_duration

NEEDED: Final = {"halt": to_halt, "fork": to_fork}


def alone(
    scenario: Scenario, harm: Literal["halt", "fork"], group: Group, committees: Sequence[Committee]
) -> ExpectationLine:
    """Check that no single role, city or owner can halt or fork the network (``harm``) alone."""
    # ``share`` is the count in the worst validator set of the run: the largest group has ``have``
    # validators, the harm takes ``needed``, and ``spare`` is the difference.
    share = closest(scenario, group, committees, NEEDED[harm], leaders_suffice=harm == "halt")
    wanted, got = f"fewer than {plural(share.needed, 'validator')}", str(share.have)
    if len(committees) > 1:
        wanted += f" (of {share.n} in epoch {share.epoch}, the closest)"
    if group not in ROLES:
        ranked = share.counts.most_common()
        named = [entry for entry in ranked if entry[1] >= share.needed] or ranked[:1]
        word = "in" if group == "city" else "of"
        got = ", ".join(f"{count} {word} {name}" for name, count in named)
    if share.of_leaders:
        got += "; no other validator may lead"
    if harm == "fork" and share.spare <= 0 and committees[0].fault_model == "crash":
        got += "; the protocol tolerates only crashes, so any one validator can fork it"
    name = f"{harm}_alone_never {group}"
    covered = f"among {plural(share.n, 'validator')}"
    if group not in ROLES:
        groups = {"city": "cities", "owner": "owners"}[group] if len(share.counts) > 1 else group
        covered += f" and {len(share.counts)} {groups}"
    is_met = share.spare > 0
    doubt = _lead_warning(scenario, group, committees) if is_met and harm == "halt" else None
    return ExpectationLine(
        name=name, ok=is_met, wanted=wanted, got=got, covered=covered, doubt=doubt or msgspec.UNSET
    )


def _lead_warning(scenario: Scenario, group: Group, committees: Sequence[Committee]) -> str | None:
    """Warn of a group that is too small to halt the network by not voting, but large enough to
    force a view change whenever an honest validator leads."""
    if committees[0].fault_model == "crash":
        return None  # the choice of such a protocol assumes that all validators are honest
    share = closest(scenario, group, committees, lambda n, _: to_hold_lead(scenario, n))
    if share.spare > 0:
        return None
    groups = [name for name, count in share.counts.items() if count >= share.needed]
    kind = "role" if group in ROLES else group
    return (
        f"one {kind} ({names(groups)}) has {share.have} of {share.n} validators, which may halt "
        "the network by deposing every honest leader, though not by silence"
    )


def judge_downtime_bound(downtime: Downtime, bound_us: int) -> ExpectationLine:
    """Checks that the expected downtime per year is certainly within a bound.

    It also fails if the total is incomplete, if an estimate's confidence interval exceeds the
    bound, or if the scenario lets nothing fail, so that nothing was measured. If leaders take
    turns, the service stops at each turn of a failed one. The total has only the first of these
    stops, so the bound must also allow for the whole time in which they recur.
    """
    hours, quorum = downtime.hours_per_year, downtime.no_quorum
    error = quorum.error_hours
    # Recovery time is proportional to the time without a quorum, and so shares its error.
    error += error * downtime.recovery_hours_per_year / (quorum.hours_per_year or 1)
    got = length(hours) + (f" ± {length(error)}" if error else "")
    parts = [
        (contributor.hours_per_year, cause(contributor)) for contributor in quorum.contributors
    ]
    parts.append((downtime.no_leader_hours_per_year, NO_LEADER))
    parts.append((downtime.failover_hours_per_year or 0, "failovers"))
    parts.append((downtime.recovery_hours_per_year, "recovery after the quorum returns"))
    largest, name = max(parts)
    if largest:
        got += f", of which {length(largest)} from {name}"
    recurring = downtime.recurring_hours_per_year
    if recurring:
        got += f", and up to {length(recurring)} more in the turns of failed leaders"
    if downtime.failover_problem:
        got = f"at least {got}; the total is unknown: {downtime.failover_problem}"
    if not downtime.units:
        got = "nothing measured: no time in [reliability] applies to a validator"
    is_known = bool(downtime.units) and not downtime.failover_problem
    # A *unit* is something that can fail, such as a validator or a city.
    counts = Counter(unit.kind for unit in downtime.units)
    units = (
        f"{counts[kind]} {kind if counts[kind] == 1 else kinds}"
        for kind, kinds in OVERRIDES.items()
    )
    when = "; only opening hours count" if downtime.counted_hours_per_year < YEAR_HOURS else ""
    wanted, excess = f"at most {show_duration(bound_us)}", hours - bound_us / HOUR_US
    is_missed = is_known and excess > 0
    is_met = is_known and (hours + error + recurring) * HOUR_US <= bound_us
    entry = next(iter(downtime.entry_nodes or ()), None)  # the longest comes first
    doubt = None
    if is_met and entry and entry.hours_per_year * HOUR_US > bound_us:
        doubt = (
            "only the validators meet the limit on yearly downtime: the entry nodes of some "
            f"parties ({names(entry.nodes)}) are down for {length(entry.hours_per_year)} a year"
        )
    return ExpectationLine(
        name="max_downtime_per_year",
        ok=is_met,
        doubt=doubt or msgspec.UNSET,
        covered=f"failures of {', '.join(units)}{when}",
        wanted=wanted,
        got=got,
        readable=Shown(wanted, f"{got}; {length(excess)} too much") if is_missed else msgspec.UNSET,
    )
