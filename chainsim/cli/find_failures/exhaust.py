"""``chainsim exhaust``: bounded model checking over every order of events.

*Reductions* skip orders that can't matter, and merge symmetric states. A *schedule* is the list of
steps that leads to a violation; it is saved as a counterexample.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import rich_click as click
from msgspec.structs import replace

from chainsim.cli.common import options, output
from chainsim.cli.common.scenario_argument import load
from chainsim.support.exit_codes import ExitCode, Refused
from chainsim.users_protocols.external.commands import require_internal
from consensus.declaring.lookup import PROTOCOLS
from scenarios.support import shell

if TYPE_CHECKING:
    from chainsim.explore.exhaust.schedule import SavedSchedule
    from chainsim.explore.exhaust.search import Search, StatesCovered

UNITS: Final = {"MB": 10**6, "GB": 10**9}


@click.command("exhaust")
@click.argument("file", metavar="FILE")
@click.option(
    "--views", type=click.IntRange(1, 8), default=1, help="Explore views 0 to N-1.  [default: 1]"
)
@click.option(
    "--timeouts",
    type=click.IntRange(0, 8),
    default=0,
    help="Maximum timer expirations per replica.  [default: 0]",
)
@click.option(
    "--requests",
    type=click.IntRange(1, 100),
    default=1,
    help="Number of client requests, sent as one batch.  [default: 1]",
)
@click.option("--plain", is_flag=True, help="Make each delivery one step; disable reductions.")
@click.option(
    "--symmetry/--no-symmetry",
    default=True,
    help="Merge states that differ only in the names of replicas.",
)
@options.overrides_option("Override a scenario value.")
@click.option("--time", "limit", metavar="5m", help="Stop after this time.")
@click.option("--memory", default="4GB", show_default=True, help="Stop at this memory use.")
@options.as_json
@options.out("Folder for the counterexample file.")
def command(
    file: str,
    overrides: tuple[str, ...],
    limit: str | None,
    memory: str,
    as_json: bool,
    out: Path,
    **bounds: Any,
) -> int:
    """Run the real replicas of a scenario through every order of events, up to a bound.

    FILE is a scenario, which supplies the validators, consensus settings and equivocating nodes; or
    a counterexample written by this command, which is replayed. The result states the bound that
    was covered. Exits with 3 or 4 if a property is violated, and with 5 if a replayed
    counterexample no longer violates any.
    """
    if file.endswith(".json"):
        return _replay_counterexample(Path(file))
    from chainsim.explore.exhaust.bound import NotExplorable, bound_of, setting_of
    from chainsim.explore.exhaust.schedule import schedule_of, write
    from chainsim.explore.exhaust.search import Search, Stop

    scenario = load(file, overrides)
    require_internal(scenario.consensus.protocol, "exhaust")
    try:
        bound = bound_of(scenario, **bounds)
    except NotExplorable as error:
        raise Refused(f"{file}: {error}") from None
    limit_s = None if limit is None else options.seconds("--time", limit)
    options.refuse_unwritable_folder(out)
    # The reductions assume the rules of the built-in protocols. They may find a flaw in a user's
    # subclass, but can't prove that it has none. So its search is repeated without them.
    unreduced = replace(bound, plain=True, symmetry=False)
    while True:
        search = Search(bound, setting_of(scenario, bound))
        with _coverage_progress_callback() as on_progress:
            coverage = search.run(
                limit_s=limit_s, memory_bytes=parse_memory_bytes(memory), tell=on_progress
            )
        is_sound = scenario.consensus.protocol in PROTOCOLS or bound == unreduced
        if is_sound or coverage.stop is not Stop.COMPLETE:
            break
        bound = unreduced
        if limit_s is not None:
            limit_s -= coverage.wall_ns / 1e9
    schedule, schedule_file = None, ""
    if coverage.found is not None:
        schedule = schedule_of(search, scenario, coverage.found)
        with output.writing(f"to {out}"):
            schedule_file = write(out, scenario.name, schedule).as_posix()
    code = ExitCode.OK if schedule is None else _exit_code_for(schedule)
    code = ExitCode.INTERRUPTED if coverage.stop is Stop.INTERRUPTED else code
    _print_search_result(search, coverage, schedule, schedule_file, code, as_json=as_json)
    return code


def _exit_code_for(schedule: SavedSchedule) -> ExitCode:
    return ExitCode.LIVENESS if schedule.kind == "liveness" else ExitCode.SAFETY


def parse_memory_bytes(text: str) -> int:
    """Parses a size such as ``2GB`` or ``500MB``. Raises ``Refused``."""
    size = re.fullmatch(r"([0-9]{1,6}) ?(MB|GB)", text)
    if size is None or not int(size[1]):
        raise Refused(f'--memory: expected a size like 500MB or 2GB, got "{text}"')
    return int(size[1]) * UNITS[size[2]]


@contextmanager
def _coverage_progress_callback() -> Iterator[Callable[[StatesCovered], None]]:
    """Yields a progress callback: a status line on a terminal, otherwise periodic plain lines."""
    from chainsim.cli.common.progress import LINE_NS

    if output.can_redraw_progress():
        with output.console(stderr=True).status("exploring") as status:
            yield lambda coverage: status.update(_progress_text(coverage))
        return
    show = output.throttled_progress_lines(LINE_NS)
    yield lambda coverage: show(coverage.explored, _progress_text(coverage))


def _progress_text(coverage: StatesCovered) -> str:
    return (
        f"{coverage.states:,} states found, {coverage.explored:,} explored, "
        f"to depth {coverage.depth}; {coverage.states_per_min:,} a minute"
    )


def _print_search_result(
    search: Search,
    coverage: StatesCovered,
    schedule: SavedSchedule | None,
    where: str,
    code: ExitCode,
    *,
    as_json: bool,
) -> None:
    bound = search.bound
    from chainsim.explore.exhaust.search import Stop

    complete = coverage.stop is Stop.COMPLETE
    if as_json:
        result = {
            "bound": bound.words(),
            "plain": bound.plain,
            "symmetry": bound.symmetry,
            "complete": complete,
            "stop": coverage.stop.value if coverage.stop is not None else "",
            "states": coverage.states,
            "explored": coverage.explored,
            "depth": coverage.depth,
            "transitions": coverage.transitions,
            "replica_states": coverage.locals,
            "states_per_min": coverage.states_per_min,
            "violations": 0 if schedule is None else 1,
            "violation": schedule,
            "schedule": where,
            "exit_code": int(code),
        }
        output.write_json(result)
        return
    lines = [f"Bound: {bound.words()}"]
    how = "every single delivery" if bound.plain else "deliveries where a threshold changes"
    lines.append(
        f"  {how}{', symmetric states merged' if len(search.actors.renamings) > 1 else ''}"
    )
    if schedule is not None:
        lines.append(f"VIOLATED: {schedule.check}: {schedule.detail}")
        lines += [f"  {step.to}  <-  {' · '.join(step.events)}" for step in schedule.steps]
        lines.append(f"Repeat it: {output.invocation()} exhaust {shell.quote(where)}")
    elif complete:
        lines.append("Complete: no property is violated in any state.")
    else:
        assert coverage.stop is not None
        lines.append(
            f"NOT complete ({coverage.stop.value}): no property is violated in the states "
            f"that fewer than {coverage.depth} steps reach, nor in the others that were explored."
        )
    lines.append(
        f"  {coverage.states:,} states, {coverage.transitions:,} transitions, "
        f"{coverage.locals:,} states of single replicas; "
        f"{coverage.states_per_min:,} states a minute"
    )
    output.write("\n".join(lines) + "\n")


def _replay_counterexample(path: Path) -> ExitCode:
    """Replays a saved counterexample, and prints its steps up to the violation."""
    from chainsim.explore.exhaust.schedule import read, replay_schedule

    schedule = read(path)
    output.write(f"Bound: {schedule.bound.words()}\n")
    for step, violation in replay_schedule(schedule):
        output.write(f"  {step.to}  <-  {' · '.join(step.events)}\n")
        if violation:
            output.write(f"VIOLATED: {violation}\n")
            return _exit_code_for(schedule)
    output.write(
        f"No property is violated any more; {schedule.check} was when the file was written.\n"
    )
    return ExitCode.DIVERGED
