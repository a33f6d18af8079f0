"""``chainsim mutants``: tests whether ``chainsim explore`` and the checks find known bugs.

A *mutant* is a deliberate bug. A *sweep* runs many seeds with random faults, which its *strategy*
draws. The work is done in ``tools/``, which only a clone of the repository has.
"""

from pathlib import Path
from typing import Any, Final

import rich_click as click

from chainsim.cli.common import options
from chainsim.cli.common.installation import run_from_checkout
from chainsim.cli.find_failures.explore import StrategyChoice

BEST: Final = "swarm"
"""The default strategy: it detects the most mutants with the fewest seeds."""


@click.command("mutants")
@click.option(
    "--full", is_flag=True, help="5 sweeps of 10000 seeds with each strategy; can be continued."
)
@click.option("--seeds", metavar="N[:M]", help="Seeds of a sweep, at most.  [default: 2000]")
@click.option(
    "--sweeps",
    type=click.IntRange(1, 1000),
    help="Sweeps, each over its own range of seeds.  [default: 1]",
)
@options.jobs
@click.option("--only", metavar="1,2", help="Only the bugs with these numbers.")
@click.option(
    "--strategy",
    "strategies",
    type=StrategyChoice(needs_network=True),
    multiple=True,
    help=f"May be repeated.  [default: {BEST}]",
)
@click.option("--without", metavar="A,B", help="Count as if these properties were switched off.")
@click.option("--module", default="", help="The module with the mutants.  [default: tests.mutants]")
@options.overrides_option("Change a value of the scenarios in which bugs are looked for.")
@click.option(
    "--shrink/--no-shrink",
    default=None,
    help="Also print the smallest scenario that shows each.  [default: only its size, with --full]",
)
@click.option("--fresh", is_flag=True, help="Restart --full instead of resuming.")
@click.option(
    "--from",
    "source",
    metavar="FILE",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="Print a saved table, and run nothing.",
)
@options.file("--save", "Save the table as JSON.")
@options.as_json
@options.out("Where the journal of --full goes.")
def command(**given: Any) -> int:
    """Apply known bugs (mutants) one at a time, in memory, and explore until each is detected.

    Consensus mutants use one base scenario, ledger mutants another with a coupon day. Each sweep
    has its own range of seeds; the table gives the median number needed. --full keeps a journal and
    resumes from it. Exits with 1 if a mutant survives. Needs a clone of the repository.
    """
    return run_from_checkout("mutants", "tools.campaigns.command", given)
