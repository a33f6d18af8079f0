"""``chainsim seats``: the coalitions that can halt or fork a validator set, and its downtime."""

from __future__ import annotations

from typing import TYPE_CHECKING

import rich_click as click
from msgspec.structs import replace

from chainsim.cli import options, output
from chainsim.cli.scenario_argument import complete, load
from chainsim.exit_codes import Refused
from scenarios.errors import did_you_mean, join

if TYPE_CHECKING:
    from collections.abc import Iterable

    from chainsim.results.downtime.yearly import Downtime
    from consensus.types import Tolerance
    from scenarios.reliability_spec import Reliability
    from scenarios.schema import Validator


@click.command("seats")
@click.argument("scenario", metavar="NAME|FILE", shell_complete=complete)
@click.option("--add", multiple=True, metavar="ROLE:CITY", help="Add a validator.")
@click.option("--remove", multiple=True, metavar="ID", help="Remove a validator.")
@click.option("--move", multiple=True, metavar="ID:CITY", help="Move a validator to another city.")
@options.overrides("Override a scenario value.")
@options.as_json
@options.external
def command(
    scenario: str,
    add: tuple[str, ...],
    remove: tuple[str, ...],
    move: tuple[str, ...],
    overrides: tuple[str, ...],
    as_json: bool = False,
) -> None:
    """Show which coalitions can halt or fork a network, and its expected downtime per year.

    With --add, --remove or --move, shows both the current and the changed validator set. Downtime
    requires failure and repair times in the scenario's reliability table; only leader failures are
    then simulated.
    """
    from scenarios.schema import declared, seats

    loaded = load(scenario, overrides)
    fault_model = declared(loaded).fault_model
    sets = {"current": seats(loaded)}
    changed = _changed(sets["current"], add, remove, move)
    if changed != sets["current"]:
        sets["changed"] = changed
    reports: dict[str, Downtime] = {}
    if loaded.reliability is not None:
        from chainsim.planning.failover import yearly_downtime

        for name, members in sets.items():
            reports[name] = yearly_downtime(loaded, members, loaded.reliability)
        _note_unused(loaded.reliability, reports.values())
    if as_json:
        described = {
            name: _describe(members, reports.get(name), fault_model)
            for name, members in sets.items()
        }
        output.write_json({"current": described["current"], "changed": described.get("changed")})
    else:
        _show(sets, reports, fault_model)


def _show(
    sets: dict[str, list[Validator]], reports: dict[str, Downtime], fault_model: Tolerance
) -> None:
    from chainsim.terminal.downtime import assumptions_view, downtime_view
    from chainsim.terminal.seats import committee_view

    console = output.console()
    for name, members in sets.items():
        if name == "changed":
            console.print()
        console.print(committee_view(members, name if len(sets) > 1 else "", fault_model))
        if reports:
            console.print(downtime_view(reports[name]))
    if reports:
        console.print(assumptions_view(reports.values()))


def _describe(
    members: list[Validator], downtime: Downtime | None, fault_model: Tolerance
) -> dict[str, object]:
    """A validator set's quorum, smallest halting and forking coalitions and downtime, for JSON."""
    from chainsim.results.coalitions import smallest, to_fork, to_halt
    from consensus.types import max_byzantine, max_faulty, quorum_size

    def coalitions(needed: int) -> dict[str, object]:
        return {
            "validators": needed,
            "by_role": smallest((member.role for member in members), needed),
            "by_city": smallest((member.city for member in members), needed),
            "by_owner": smallest((member.owner for member in members if member.owner), needed),
        }

    n = len(members)
    return {
        "validators": members,
        "quorum": quorum_size(n, fault_model),
        "max_byzantine": max_byzantine(n, fault_model),
        "halt": coalitions(to_halt(n, fault_model)),
        "fork": coalitions(to_fork(n, fault_model)),
        "downtime": downtime,
        "fault_model": fault_model,
        "max_faulty": max_faulty(n, fault_model),
    }


def _note_unused(reliability: Reliability, reports: Iterable[Downtime]) -> None:
    """Warns of failure and repair times that the scenario sets for names that no validator has."""
    from scenarios.reliability_spec import OVERRIDES

    used = {(unit.kind, unit.name) for report in reports for unit in report.units}
    for kind, table in OVERRIDES.items():
        for name in reliability.overrides(kind):
            if (kind, name) not in used:
                output.note(f"note: {join(f'reliability.{table}', name)} applies to no validator")


def _changed(
    current: list[Validator], add: tuple[str, ...], remove: tuple[str, ...], move: tuple[str, ...]
) -> list[Validator]:
    """The validators after ``--add``, ``--remove`` and ``--move``. Raises ``Refused``."""
    from scenarios.reliability_spec import ADDED_PREFIX
    from scenarios.schema import Validator
    from scenarios.table import ROLES

    members = {validator.id: validator for validator in current}
    for text in move:
        id_, _, city = text.partition(":")
        if not city:
            raise Refused(f'--move requires ID:CITY, like "sbp:lahore", got "{text}"')
        moved = members[_known(id_, members)]
        members[id_] = replace(moved, city=city)
    for id_ in remove:
        del members[_known(id_, members)]
    for number, text in enumerate(add, 1):
        role, _, city = text.partition(":")
        if not role or not city:
            raise Refused(f'--add requires ROLE:CITY, like "exchange:dubai", got "{text}"')
        if role not in ROLES:
            raise Refused(f'no validator can have the role "{role}"{did_you_mean(role, ROLES)}')
        id_ = ADDED_PREFIX + (role if number == 1 else f"{role}-{number}")
        while id_ in members:
            id_ += f"-{number}"
        members[id_] = Validator(id=id_, role=role, city=city)  # type: ignore[arg-type]
    if not members:
        raise Refused("no validator would be left")
    return list(members.values())


def _known(id_: str, members: dict[str, Validator]) -> str:
    if id_ not in members:
        raise Refused(f'no validator is called "{id_}"{did_you_mean(id_, members)}')
    return id_
