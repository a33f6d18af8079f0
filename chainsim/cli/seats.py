"""``chainsim seats``: lists the coalitions that can halt or fork a validator set."""

from __future__ import annotations

from typing import TYPE_CHECKING

import rich_click as click
from msgspec.structs import replace

from chainsim.cli import options, output
from chainsim.cli.scenario_argument import complete, load
from chainsim.exit_codes import Refused
from scenarios.errors import did_you_mean

if TYPE_CHECKING:
    from scenarios.schema import Validator


@click.command("seats")
@click.argument("scenario", metavar="NAME|FILE", shell_complete=complete)
@click.option("--add", multiple=True, metavar="ROLE:CITY", help="Add a validator.")
@click.option("--remove", multiple=True, metavar="ID", help="Remove a validator.")
@click.option("--move", multiple=True, metavar="ID:CITY", help="Move a validator to another city.")
@options.overrides("Override a scenario value.")
def command(
    scenario: str,
    add: tuple[str, ...],
    remove: tuple[str, ...],
    move: tuple[str, ...],
    overrides: tuple[str, ...],
) -> None:
    """Show which coalitions can halt or fork a network, by role, city and owner.

    With --add, --remove or --move, shows both the current and the changed validator set. The
    scenario is not run.
    """
    from chainsim.terminal.seats import committee_view
    from scenarios.schema import seats

    current = list(seats(load(scenario, overrides)))
    changed = _changed(current, add, remove, move)

    if changed == current:
        output.console().print(committee_view(current))
    else:
        output.console().print(
            committee_view(current, "current"), "", committee_view(changed, "changed")
        )


def _changed(
    current: list[Validator], add: tuple[str, ...], remove: tuple[str, ...], move: tuple[str, ...]
) -> list[Validator]:
    """The validator set after all changes. Raises ``Refused`` for an invalid change."""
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
        id_ = f"new-{role}" if number == 1 else f"new-{role}-{number}"
        members[id_] = Validator(id=id_, role=role, city=city)  # type: ignore[arg-type]
    if not members:
        raise Refused("no validator would be left")
    return list(members.values())


def _known(id_: str, members: dict[str, Validator]) -> str:
    if id_ not in members:
        raise Refused(f'no validator is called "{id_}"{did_you_mean(id_, members)}')
    return id_
