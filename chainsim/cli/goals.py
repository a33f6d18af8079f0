"""``chainsim goals``: what the harness must reach, beside what was measured."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Final

import rich_click as click

from chainsim.cli import options, output
from chainsim.exit_codes import ExitCode, Refused

if TYPE_CHECKING:
    from chainsim.selftest.goals.readings import Readings
    from chainsim.selftest.goals.rows import Line

QUICK: Final = 32
"""Seeds of a sample."""
STYLES: Final = {
    "reached": "green",
    "falls short": "bold red",
    "partly measured": "yellow",
    "not measured": "dim",
}


@click.command("goals")
@click.option(
    "--measure", type=click.Choice(("quick",)), help="Measure a small sample for each goal now."
)
@options.jobs
@click.option(
    "--journals",
    metavar="DIR",
    type=options.FOLDER,
    help="Where `make acceptance` keeps its results.  [default: .acceptance]",
)
@options.file("--bugs", "The table of `mutants --save`.  [default: tests/measured/mutants.json]")
@options.file("--save", "Save the readings with the code.  [read from: tests/measured/goals.json]")
@options.as_json
def command(
    measure: str | None,
    jobs: int,
    journals: Path | None,
    bugs: Path | None,
    save: Path | None,
    as_json: bool,
) -> int:
    """Compare the goals of the harness with what was measured, and say what falls short.

    Readings come from the journals of `make acceptance` and from a saved table of `mutants`. Where
    this machine has none, those saved with the code count. --measure quick takes small samples
    instead. Exits with 1 unless every goal is reached.
    """
    from chainsim.selftest.commit import ROOT
    from chainsim.selftest.goals.readings import BUGS, JOURNALS, read
    from chainsim.selftest.goals.rows import lines_of
    from chainsim.selftest.goals.saved import SAVED, filled, load

    table = bugs or ROOT / BUGS
    if bugs is not None and not bugs.exists():
        raise Refused(f"{bugs} does not exist")
    if journals is not None and not journals.is_dir():
        raise Refused(f"{journals} is no folder of journals")
    found = _sample(jobs, table) if measure else read(journals or ROOT / JOURNALS, table)
    lines = lines_of(found)
    if journals is None and not measure:
        lines = filled(lines, load(ROOT / SAVED))
    if save is not None:
        _save(lines, save)
    _show(lines, as_json=as_json)
    reached = all(line.state == "reached" for line in lines)
    return ExitCode.OK if reached else ExitCode.EXPECTATION


def _sample(jobs: int, bugs: Path) -> Readings:
    """A little of each, now; the table of planted bugs is taken as it was saved."""
    from chainsim.explore.mutation.mutants import NoMutants
    from chainsim.selftest.goals.measure import samples
    from chainsim.selftest.goals.readings import Readings, bug_table

    results = {}
    try:
        for name, measured in samples(QUICK, jobs):
            output.note(f"measuring {name} …")
            results[name] = measured()
    except (NoMutants, ImportError) as error:
        raise Refused(f"samples need the tests of a checkout: {error}") from None
    return Readings(results, bug_table(bugs))


def _save(lines: tuple[Line, ...], path: Path) -> None:
    from chainsim.selftest.commit import commit
    from chainsim.selftest.goals.saved import encoded

    try:
        path.write_bytes(encoded(lines, commit()))
    except OSError as error:
        raise Refused(f"--save {path}: {error.strerror or error}") from None


def _show(lines: tuple[Line, ...], *, as_json: bool) -> None:
    if as_json:
        output.write_json({"goals": lines})
        return
    from rich.text import Text

    from chainsim.terminal.layout import grid

    table = grid("", "goal", "", "reading")
    area = ""
    for line in lines:
        shown = line.area if line.area != area else ""
        area = line.area
        got = Text(line.got) if line.got else Text(line.how, style="dim")
        if line.commit:
            got.append(f" ({line.commit})", style="dim")
        table.add_row(shown, line.goal, Text(line.state, style=STYLES[line.state]), got)
    output.console().print(table)
    output.write(_verdict(lines) + "\n")


def _verdict(lines: tuple[Line, ...]) -> str:
    """What is reached, and in plain words what isn't."""
    counts = {state: sum(line.state == state for line in lines) for state in STYLES}
    words = f"{counts['reached']} of {len(lines)} goals reached"
    for state in ("falls short", "partly measured", "not measured"):
        if counts[state]:
            words += f", {counts[state]} {state.replace('falls', 'fall')}"
    short = [f"{line.area}: {line.goal}" for line in lines if line.state == "falls short"]
    return "\n".join([words, *(f"  short: {each}" for each in short)])
