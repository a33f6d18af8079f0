"""Judges the expectations about validators' roles, cities and owners, which need no run."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, Literal

from chainsim.results.coalitions import closest, to_fork, to_halt
from chainsim.results.downtime.model import HOUR_US
from chainsim.results.downtime.wording import cause, length
from chainsim.results.downtime.yearly import Downtime
from chainsim.results.summary import ExpectationLine
from chainsim.text.quantities import plural
from consensus.types import Committee
from scenarios.expect_spec import Group
from scenarios.schema import Scenario
from scenarios.table import ROLES
from scenarios.units import show_duration

NEEDED: Final = {"halt": to_halt, "fork": to_fork}


def alone(
    scenario: Scenario, harm: Literal["halt", "fork"], group: Group, committees: Sequence[Committee]
) -> ExpectationLine:
    """Check that no single role, city or owner can halt or fork the network (``harm``) alone."""
    share = closest(scenario, group, committees, NEEDED[harm])
    wanted, got = f"fewer than {plural(share.needed, 'validator')}", str(share.have)
    if len(committees) > 1:
        wanted += f" (of {share.n} in epoch {share.epoch}, the closest)"
    if group not in ROLES:
        ranked = share.counts.most_common()
        named = [it for it in ranked if it[1] >= share.needed] or ranked[:1]
        word = "in" if group == "city" else "of"
        got = ", ".join(f"{count} {word} {name}" for name, count in named)
    if harm == "fork" and share.spare <= 0 and committees[0].fault_model == "crash":
        got += "; the protocol tolerates only crashes, so any one validator can fork it"
    name = f"{harm}_alone_never {group}"
    return ExpectationLine(name=name, ok=share.spare > 0, wanted=wanted, got=got)


def downtime_within(downtime: Downtime, bound_us: int) -> ExpectationLine:
    """Checks that the expected downtime per year is certainly within a bound. An incomplete total
    fails, and so does an estimate whose confidence interval exceeds the bound."""
    hours, quorum = downtime.hours_per_year, downtime.no_quorum
    error = quorum.error_hours
    error += error * downtime.recovery_hours_per_year / (quorum.hours_per_year or 1)
    got = length(hours) + (f" ± {length(error)}" if error else "")
    parts = [(it.hours_per_year, cause(it)) for it in quorum.contributors]
    parts.append((downtime.failover_hours_per_year or 0, "failovers"))
    parts.append((downtime.recovery_hours_per_year, "recovery after the quorum returns"))
    largest, name = max(parts)
    if largest:
        got += f", of which {length(largest)} from {name}"
    if downtime.failover_problem:
        got = f"at least {got}; the total is unknown: {downtime.failover_problem}"
    return ExpectationLine(
        name="max_downtime_per_year",
        ok=not downtime.failover_problem and (hours + error) * HOUR_US <= bound_us,
        wanted=f"at most {show_duration(bound_us)}",
        got=got,
    )
