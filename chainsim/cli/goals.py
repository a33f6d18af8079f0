"""``chainsim goals``: a hidden command that rates acceptance measurements against targets."""

from __future__ import annotations

from importlib import import_module
from pathlib import Path
from typing import Any, Final

import rich_click as click

from chainsim.cli import options, output
from chainsim.exit_codes import ExitCode, Refused

SAMPLE_SEEDS: Final = 32


@click.command("goals", hidden=True)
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
@options.file("--save", "Save the results in the format of tests/measured/goals.json.")
@options.as_json
def command(
    measure: str | None,
    jobs: int,
    journals: Path | None,
    bugs: Path | None,
    save: Path | None,
    as_json: bool,
) -> int:
    """Compare the results of `make acceptance` and `mutants --save` with their targets.

    Goals not measured here use the results saved in the checkout. Exits with 1 unless every goal
    is reached.
    """
    import msgspec

    from chainsim.selftest import goals
    from chainsim.selftest.commit import ROOT, commit

    if bugs is not None and not bugs.exists():
        raise Refused(f"{bugs} does not exist")
    if journals is not None and not journals.is_dir():
        raise Refused(f"{journals} is not a folder")
    results = _sample(jobs) if measure else goals.read_journals(journals or ROOT / ".acceptance")
    saved = {} if journals or measure else goals.read_saved(ROOT / "tests/measured/goals.json")
    table = goals.read_table(bugs or ROOT / "tests/measured/mutants.json")
    lines = [
        saved.get(line.goal, line) if line.state == goals.MISSING else line
        for line in goals.rate(results, table).values()
    ]
    if save is not None:
        kept = [
            msgspec.structs.replace(line, commit=line.commit or commit())
            for line in lines
            if line.state != goals.MISSING and line.how != goals.TABLE
        ]
        try:
            save.write_bytes(msgspec.json.format(msgspec.json.encode(kept), indent=1) + b"\n")
        except OSError as error:
            raise Refused(f"--save {save}: {error.strerror or error}") from None
    reached = sum(line.state == goals.REACHED for line in lines)
    if as_json:
        output.write_json({"goals": lines})
    else:
        for line in lines:
            got = (line.got or line.how) + (f" ({line.commit})" if line.commit else "")
            output.write(f"{line.state:17}{line.area}: {line.goal}\n{'':17}  {got}\n")
        output.write(f"{reached} of {len(lines)} goals reached\n")
    return ExitCode.OK if reached == len(lines) else ExitCode.EXPECTATION


def _sample(jobs: int) -> dict[str, Any]:
    """Runs a small sample of each acceptance measurement. Needs the tests of a checkout."""
    results = {}
    try:
        for name, run in import_module("tests.acceptance.measure").samples(SAMPLE_SEEDS, jobs):
            output.note(f"measuring {name} …")
            results[name] = run()
    except ImportError as error:
        raise Refused(f"samples need the tests of a checkout: {error}") from None
    return results
