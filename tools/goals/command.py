"""The command line of ``python -m tools.goals``."""

from collections import Counter
from importlib import import_module
from pathlib import Path
from typing import Any, Final

import msgspec
import rich_click as click

from chainsim._packages import ROOT
from chainsim.cli.common import options, output
from chainsim.support.exit_codes import ExitCode, Refused
from chainsim.support.output_kinds import OutputKind, matching, refuse_replacing, write_output
from tools.commit import commit
from tools.goals import rating

SAMPLE_SEEDS: Final = 32
_SAVED: Final = OutputKind("table of goals", matching(rb'\[\s*(\]\s*\Z|\{\s*"area": )'))


@click.command()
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
@options.file("--bugs", "The saved table of mutants.  [default: tests/measured/mutants.json]")
@options.file("--save", "Save the results in the format of tests/measured/goals.json.")
@options.as_json
def command(
    *,
    measure: str | None,
    jobs: int,
    journals: Path | None,
    bugs: Path | None,
    save: Path | None,
    as_json: bool,
) -> int:
    """Compare the results of `make acceptance` and `make mutants` with their targets.

    Goals not measured here use the results saved in the checkout. Exits with 1 unless every goal
    is reached.
    """
    if bugs is not None and not bugs.exists():
        raise Refused(f"{bugs} does not exist")
    if journals is not None and not journals.is_dir():
        raise Refused(f"{journals} is not a folder")
    if save is not None:
        refuse_replacing(save, _SAVED)
    results = _sample(jobs) if measure else rating.read_journals(journals or ROOT / ".acceptance")
    saved = {} if journals or measure else rating.read_saved(ROOT / "tests/measured/goals.json")
    table = rating.read_table(bugs or ROOT / "tests/measured/mutants.json")
    lines = [
        saved.get(line.goal, line) if line.state == rating.MISSING else line
        for line in rating.rate(results, table).values()
    ]
    if save is not None:
        kept = [
            msgspec.structs.replace(line, commit=line.commit or commit())
            for line in lines
            if line.state != rating.MISSING and line.how != rating.TABLE
        ]
        write_output(save, _SAVED, msgspec.json.format(msgspec.json.encode(kept), indent=1) + b"\n")
    states = Counter(line.state for line in lines)
    if as_json:
        output.write_json({"goals": lines})
    else:
        for line in lines:
            got = (line.got or line.how) + (f" ({line.commit})" if line.commit else "")
            output.write(f"{line.state:17}{line.area}: {line.goal}\n{'':17}  {got}\n")
        output.write(_tally(states) + "\n")
    # An unmeasured goal is not known to be reached, so it also gives exit code 1.
    return ExitCode.OK if states[rating.REACHED] == len(lines) else ExitCode.EXPECTATION


def _tally(states: Counter[str]) -> str:
    """The closing line, which counts unmeasured goals apart from those that were rated."""
    measured = states.total() - states[rating.MISSING]
    if not measured:
        return "no goal was measured"
    text = f"{states[rating.REACHED]} of {measured} measured goals reached"
    if states[rating.PARTLY]:
        text += f", and {states[rating.PARTLY]} only partly measured"
    if states[rating.MISSING]:
        text += f"; {states[rating.MISSING]} more not measured"
    return text


def _sample(jobs: int) -> dict[str, Any]:
    """Runs a small sample of each acceptance measurement. Needs the test dependencies."""
    results = {}
    try:
        for name, run in import_module("tools.acceptance.measure").samples(SAMPLE_SEEDS, jobs):
            output.note(f"measuring {name} …")
            results[name] = run()
    except ImportError as error:
        raise Refused(f"samples need the dependencies of `make test-slow`: {error}") from None
    return results
