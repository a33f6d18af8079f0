"""Saves a small failing scenario for each row of ``COUNTEREXAMPLES``.

``make counterexamples`` searches only for those that are missing, no longer fail with their bug, or
fail without it. It first moves saved scenarios to the latest version of the ledger's rules.
``ARGS="403 raft-ForgetsVote"`` replaces the named ones.
"""

import argparse
import sys
from collections.abc import Iterable, Iterator
from contextlib import suppress

from msgspec.structs import replace

from chainsim.explore.generate.model import model_of
from chainsim.explore.mutants import planted
from chainsim.explore.shrink.shrinker import shrink
from chainsim.explore.sweep.strategies import drawn
from nodes.ledger.versions import LATEST_RULES
from scenarios.errors import ScenarioErrors
from scenarios.loader import brief_toml
from scenarios.schema import Scenario
from tests.mutants.counterexamples import COUNTEREXAMPLES, Counterexample, saved

SEEDS = 2000
SHRINKING_S = 20.0


def is_valid(row: Counterexample) -> bool:
    """Whether the saved scenario fails as expected with the bug, and passes without it."""
    try:
        fails = row.violation_in(row.run_saved(has_bug=True)) is not None
        return fails and not row.run_saved(has_bug=False).found
    except ScenarioErrors:
        return False


def sweep(row: Counterexample) -> Iterator[Scenario]:
    base = row.load(row.base, *row.settings, has_bug=True)
    return (drawn(base, row.strategy, model_of(base), seed) for seed in range(SEEDS))


def save(row: Counterexample, scenario: Scenario) -> None:
    """Writes the scenario without its protocol's command, which names files of this machine."""
    if row.protocols is not None:
        scenario = replace(scenario, consensus=replace(scenario.consensus, protocol="pbft"))
    plain = replace(
        scenario, name="counterexample", title="", description="", tags=(), explore=None
    )
    header = "# Written by make counterexamples.\n\n"
    row.path.write_text(header + brief_toml(plain), encoding="utf-8")


def move_to_latest_rules(row: Counterexample) -> None:
    """Saves a scenario again if it has earlier rules. A missing or invalid one needs a search."""
    with suppress(ScenarioErrors):
        scenario = saved(row.name)
        if scenario.genesis.rules_version != LATEST_RULES:
            genesis = replace(scenario.genesis, rules_version=LATEST_RULES)
            save(row, replace(scenario, genesis=genesis))


def search(row: Counterexample, scenarios: Iterable[Scenario], shrinking_s: float) -> bool:
    """Shrinks and saves the first valid counterexample; returns whether there is one."""
    for scenario in scenarios:
        violation = row.violation_in(row.run(scenario, has_bug=True))
        if violation is None:
            continue
        with planted(row.mutant):
            small = shrink(scenario, violation.check, limit_s=shrinking_s).scenario
        for candidate in (small, scenario):
            save(row, candidate)
            if is_valid(row):
                return True
    return False


def main() -> int:
    rows = {row.name: row for row in COUNTEREXAMPLES}
    parser = argparse.ArgumentParser(prog="make counterexamples", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help="replace these in any case")
    names = parser.parse_args().names
    if unknown := [name for name in names if name not in rows]:
        parser.error(f"unknown counterexample {unknown[0]}; expected one of {', '.join(rows)}")
    for row in COUNTEREXAMPLES:
        move_to_latest_rules(row)
    failed = False
    for name in names or [name for name, row in rows.items() if not is_valid(row)]:
        found = search(rows[name], sweep(rows[name]), SHRINKING_S)
        print(f"{name}: {'saved' if found else f'not found in {SEEDS} seeds'}", flush=True)
        failed |= not found
    return int(failed)


if __name__ == "__main__":
    sys.exit(main())
