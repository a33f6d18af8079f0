"""``chainsim goals``: a hidden command with which contributors check the project's own targets.

It compares the results of long acceptance runs with those targets. The work is done in ``tools/``,
which only a clone of the repository has.
"""

from typing import Any

import rich_click as click

from chainsim.cli.common import options
from chainsim.cli.common.installation import run_from_checkout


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
def command(**given: Any) -> int:
    """Compare the results of `make acceptance` and `mutants --save` with their targets.

    Goals not measured here use the results saved in the checkout. Exits with 1 unless every goal
    is reached. Needs a clone of the repository.
    """
    return run_from_checkout("goals", "tools.goals.command", given)
