"""The command line of ``python -m tools.campaigns``.

A *mutant* is a deliberate bug. A *sweep* runs many seeds with random faults, which its *strategy*
draws.
"""

from functools import partial
from pathlib import Path
from typing import Final

import msgspec
import rich_click as click

from chainsim.api.sweep_plan import parse_known_names
from chainsim.checks.suite import CHECKS, ON_REQUEST
from chainsim.cli.common import options, output
from chainsim.cli.common.progress import interruptible
from chainsim.cli.common.scenario_argument import load
from chainsim.cli.common.sweep_progress import watching_sweep
from chainsim.cli.find_failures.explore import parse_seed_range
from chainsim.explore import mutants as planting
from chainsim.explore.generate.model import model_of
from chainsim.explore.mutants import Mutant
from chainsim.explore.sweep.outcome import BROKEN
from chainsim.explore.sweep.pools import executor_for
from chainsim.explore.sweep.strategies import STRATEGIES, WITH_NETWORK
from chainsim.support.exit_codes import ExitCode, Refused
from chainsim.support.output_kinds import OutputKind, matching, refuse_replacing, write_output
from chainsim.support.stopping import terminable
from chainsim.support.text.json_input import decode_json
from chainsim.users_protocols.external.commands import require_internal
from tools.campaigns.campaign import (
    NAME,
    Base,
    Plan,
    folder_of,
    hunt_all,
    shrink_all,
    table_of,
)
from tools.campaigns.report import render, size_of
from tools.campaigns.search import Hunt
from tools.campaigns.table import BugTable, encoded
from tools.commit import commit
from tools.journal import Journal

_SAVED: Final = OutputKind("table of mutants", matching(rb'\{\s*"base": [^\n]*\s*"module": '))
BEST: Final = "swarm"
"""The default strategy: it detects the most mutants with the fewest seeds."""
QUICK: Final = (2_000, 1)
"""Default (seeds per sweep, sweeps); takes minutes."""
FULL: Final = (10_000, 5)
"""(Seeds per sweep, sweeps) with ``--full``; takes hours."""


@click.command()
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
    type=click.Choice(WITH_NETWORK),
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
def command(
    *,
    full: bool,
    seeds: str | None,
    sweeps: int | None,
    jobs: int,
    only: str | None,
    strategies: tuple[str, ...],
    without: str | None,
    module: str,
    overrides: tuple[str, ...],
    shrink: bool | None,
    fresh: bool,
    source: Path | None,
    save: Path | None,
    as_json: bool,
    out: Path,
) -> int:
    """Apply known bugs (mutants) one at a time, in memory, and explore until each is detected.

    Consensus mutants use one base scenario, ledger mutants another with a coupon day. Each sweep
    has its own range of seeds; the table gives the median number needed. --full keeps a journal and
    resumes from it. Exits with 1 if a mutant survives.
    """
    off = _checks(without)
    if source is not None:
        return _show(_saved(source).without(off), as_json=as_json, texts=bool(shrink))
    if save is not None:
        refuse_replacing(save, _SAVED)
    module = module or planting.MODULE
    mutants = planting.load(module)
    # Load every mutant's base, so that --only doesn't change the journal's identity.
    bases = {name: load(name, overrides) for name in sorted({m.base for m in mutants.values()})}
    for base in bases.values():
        require_internal(base.consensus.protocol, "mutants")
    default_seeds, default_sweeps = FULL if full else QUICK
    first, last = (0, default_seeds) if seeds is None else parse_seed_range(seeds)
    plan = Plan(
        bases={name: Base(base, model_of(base)) for name, base in bases.items()},
        module=module,
        strategies=tuple(dict.fromkeys(strategies or (STRATEGIES if full else (BEST,)))),
        first=first,
        seeds=last - first,
        sweeps=sweeps or default_sweeps,
        shrink=full if shrink is None else shrink,
        jobs=jobs,
        commit=commit(),
    )
    chosen = _chosen(mutants, only)
    path = folder_of(out, plan) / NAME
    try:
        journal = Journal(path if full else None, fresh=fresh)
    except OSError as error:
        raise Refused(f"can't use {path}: {error.strerror}") from error
    interrupted = _search(plan, chosen, journal)
    if plan.shrink and not interrupted:
        _shrink(plan, chosen, journal)
    table = table_of(plan, chosen, journal)
    if save is not None:
        write_output(save, _SAVED, encoded(table))
    code = _show(table.without(off), as_json=as_json, texts=bool(shrink))
    return ExitCode.INTERRUPTED if interrupted else code


def _chosen(mutants: dict[int, Mutant], only: str | None) -> list[Mutant]:
    if only is None:
        return list(mutants.values())
    chosen: dict[int, Mutant] = {}
    for text in only.split(","):
        if not text.strip().isdecimal() or int(text) not in mutants:
            known = f"{min(mutants)} to {max(mutants)}"
            raise Refused(f'--only: there is no mutant "{text}"; there are {known}')
        chosen[int(text)] = mutants[int(text)]
    return list(chosen.values())


def _checks(text: str | None) -> frozenset[str]:
    """Parse ``--without`` into the names of disabled checks."""
    if text is None:
        return frozenset()

    return frozenset(parse_known_names("--without", text, (*CHECKS, *ON_REQUEST, BROKEN)))


def _search(plan: Plan, chosen: list[Mutant], journal: Journal) -> bool:
    """Try to detect each chosen mutant (deliberate bug); return True if interrupted."""
    watch = partial(watching_sweep, finds=False)
    try:
        with terminable(), interruptible(), executor_for(plan.jobs) as executor:
            for mutant, found in hunt_all(plan, chosen, journal, executor, watch):
                output.note(f"{mutant.number:>2} {mutant.name}: {_line(found)}")
    except KeyboardInterrupt:
        return True
    return False


def _line(found: Hunt) -> str:
    if found.seed is None:
        return f"{found.strategy} not in {found.runs}"
    return f"{found.strategy} {', '.join(found.violated)} after {found.runs}"


def _shrink(plan: Plan, chosen: list[Mutant], journal: Journal) -> None:

    for mutant, small in shrink_all(plan, chosen, journal):
        sizes = f"size {small.sizes[0]} -> {small.sizes[1]} in {small.wall_s} s"
        output.note(f"{mutant.number:>2} {mutant.name}: {sizes}")


def _saved(source: Path) -> BugTable:

    try:
        return decode_json(source.read_bytes(), BugTable)
    except (msgspec.DecodeError, OSError) as error:
        raise Refused(f"{source} isn't a table of mutants: {error}") from None


def _show(table: BugTable, *, as_json: bool, texts: bool) -> ExitCode:
    """Prints the table of mutants; the exit code says whether every one was detected."""

    if as_json:
        output.write_json(table)
    else:
        output.console().print(render(table))
        for row in table.mutants if texts else ():
            if row.shrunk:
                output.write(f"\n# {row.number} {row.name}, size {size_of(row)}\n{row.shrunk}")
    return ExitCode.OK if all(row.found for row in table.applicable) else ExitCode.EXPECTATION
