"""Runs generated scenarios with all checks, and reports each alarm and wrong verdict.

Results are journalled under a hash of the source code: an interrupted sweep resumes, and a change
of the code starts a new journal. Scenarios with an alarm are saved beside the journal as TOML.
Exits 1 if there is an alarm, or if liveness is judged in less than 90 % of the scenarios.

A message budget keeps runs cheap, so hour-long faults don't occur together with millisecond status
intervals. A run that exceeds 150,000 simulated messages or 1,500,000 events is stopped and listed
as not judged. With ``--besu``, a scenario has at most seven validators, of which at most f restart.
With ``--days``, it is a small market in one to three real days, with fixed latencies so that
figures can be compared exactly.
"""

import argparse
import multiprocessing
import re
import signal
import sys
import time  # noqa: TID251 - CPU time is reported, never asserted
import traceback
from collections import defaultdict
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Any

from chainsim.explore.generate.faults.other_nodes import node_kinds_hit
from chainsim.testing.random_scenarios.generator import (
    LONG_FAULT_US,
    ends_without_quorum,
    generate,
    is_overloaded,
)
from chainsim.users_protocols.external import commands
from consensus.declaring.external import command_of
from scenarios.derived_facts import full_observers, light_observers
from scenarios.faults.membership import LASTING
from scenarios.loader import resolved_toml
from scenarios.workload.market import Market
from tests.properties.figure_relations import FIGURE_RELATIONS
from tests.properties.generated import alarms, run
from tests.properties.outage_relations import OUTAGE_RELATIONS
from tests.properties.real_days import in_real_days
from tests.properties.relations import ALL_RELATIONS, RELATIONS, violation
from tools.acceptance.command import ROOT
from tools.journal import Journal, source_digest

MIN_JUDGED = 0.9
TRAITS = {
    "overloaded": is_overloaded,
    "with a fault longer than ten minutes": lambda scenario: any(
        (fault.length_us() or 0) > LONG_FAULT_US for fault in scenario.faults
    ),
    "ending without a quorum": ends_without_quorum,
}
ADDITIONS = {
    "with a full observer": lambda it: bool(full_observers(it)),
    "with a light observer": lambda it: bool(light_observers(it)),
    "with reconfiguration": lambda it: any(fault.kind in LASTING for fault in it.faults),
    "with a fault or attack of a client": lambda it: "fault-on:client" in node_kinds_hit(it),
    "with a market": lambda it: any(isinstance(each, Market) for each in it.workload),
    "with a recovery under steady load": lambda it: bool(it.genesis.crowds),
    "with a distant validator": lambda it: any(
        fault.kind == "link" and fault.length_us() is None for fault in it.faults
    ),
}
OF_REAL_DAYS = {
    "with opening hours": lambda it: it.calendar.hours is not None,
    "beside a run without faults": lambda it: it.expect.beside is not None,
    "with more than four validators": lambda it: len(it.validators) > 4,
    "with several faults": lambda it: len(it.faults) > 1,
    "under Raft": lambda it: it.consensus.protocol == "raft",
    "with a child process": lambda it: command_of(it.consensus.protocol) is not None,
}
FAMILIES = {"plain": generate, "besu": partial(generate, besu=True), "days": in_real_days}
DAY_RELATIONS = FIGURE_RELATIONS | OUTAGE_RELATIONS
Row = dict[str, Any]


@commands.temporary_permissions()
def measure(seed: int, relations: list[str], folder: Path, family: str) -> Row:
    """Run one seed and its variants, and save those that raise an alarm in ``folder``."""
    started = _cpu_s()
    scenario = FAMILIES[family](seed)
    traits = [
        name for name, applies in (TRAITS | ADDITIONS | OF_REAL_DAYS).items() if applies(scenario)
    ]
    row = {
        "seed": seed,
        "protocol": scenario.consensus.protocol.partition(":")[0],
        "traits": traits,
    }
    found = []
    try:
        outcome = run(scenario)
        row |= {"not_judged": outcome.not_judged, "messages": outcome.messages}
        found += alarms(scenario, outcome)
        for name in relations:
            line = violation(name, scenario, outcome)
            if line is not None:
                traits.append(f"compared under relation {name}")
            if line:
                found.append(line)
                variant = resolved_toml(ALL_RELATIONS[name](scenario))
                (folder / f"{seed}-{name}.toml").write_text(variant, encoding="utf-8")
    except Exception as error:
        place = traceback.extract_tb(error.__traceback__)[-1]
        found.append(f"internal-error: {error!r} at {Path(place.filename).name}:{place.lineno}")
        row.setdefault("not_judged", "internal error")
    if found:
        (folder / f"{seed}.toml").write_text(resolved_toml(scenario), encoding="utf-8")
    return row | {"alarms": found, "cpu_s": _cpu_s() - started}


def _cpu_s() -> float:
    return time.process_time() + commands.cpu_ns() / 1e9


def totals(rows: list[Row]) -> Iterator[str]:
    """The closing lines of a sweep."""

    def share(label: str, count: int) -> str:
        return f"{label}: {count} of {len(rows)} ({count / len(rows):.1%})"

    classes, reasons = defaultdict(list), defaultdict(list)
    for row in rows:
        for line in row["alarms"]:
            classes[line.partition(":")[0]].append(row["seed"])
        if row["not_judged"]:
            reason = re.sub(r"\d+([.,]\d+)*", "N", row["not_judged"])
            reasons[f"not judged, {reason}"].append(row["seed"])
    for label, count, groups in (
        ("scenarios with an alarm", sum(bool(row["alarms"]) for row in rows), classes),
        ("liveness judged", sum(not row["not_judged"] for row in rows), reasons),
    ):
        yield share(label, count)
        for name, seeds in sorted(groups.items()):
            yield f"  {name}: {len(seeds)}, seeds {','.join(map(str, seeds))}"
    for trait in dict.fromkeys(
        [*TRAITS, *ADDITIONS, *(trait for row in rows for trait in row["traits"])]
    ):
        yield share(trait, sum(trait in row["traits"] for row in rows))
    cpu_s, slowest = sum(row["cpu_s"] for row in rows), max(rows, key=lambda row: row["cpu_s"])
    yield (
        f"CPU time: {cpu_s:.1f} s, mean {cpu_s / len(rows):.2f} s, "
        f"max {slowest['cpu_s']:.1f} s (seed {slowest['seed']})"
    )


def _measured(task, seeds: list[int], jobs: int) -> Iterator[Row]:
    if jobs == 1:
        yield from map(task, seeds)
        return
    with multiprocessing.Pool(jobs, signal.signal, (signal.SIGINT, signal.SIG_IGN)) as pool:
        yield from pool.imap_unordered(task, seeds)


def _seeds(text: str) -> list[int]:
    seeds: set[int] = set()
    if re.fullmatch(r"\d+(:\d+)?(,\d+(:\d+)?)*", text):
        for part in text.split(","):
            first, _, end = part.partition(":")
            seeds.update(range(int(first), int(end) if end else int(first) + 1))
    if not seeds:
        raise argparse.ArgumentTypeError(f"wanted seeds like 0:300 or 7,19, not {text!r}")
    return sorted(seeds)


def _arguments(argv: list[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser("python -m tools.acceptance.generated", description=__doc__)
    add = parser.add_argument
    add("--seeds", type=_seeds, default="0:300", help="A:B (without B), or a list like 7,19")
    add("--jobs", type=int, default=1, help="number of worker processes")
    add("--relations", nargs="*", choices=ALL_RELATIONS, help="also test these relations, or all")
    add("--toml", type=int, metavar="SEED", help="print the scenario of a seed, and exit")
    family = partial(parser.add_mutually_exclusive_group().add_argument, action="store_const")
    family("--besu", dest="family", const="besu", help="put every scenario under the preset besu")
    family("--days", dest="family", const="days", help="draw markets in real days")
    parser.set_defaults(family="plain")
    add("--fresh", action="store_true", help="discard the journal first")
    add("--out", type=Path, default=ROOT / ".acceptance" / "generated", help="the output folder")
    arguments = parser.parse_args(argv)
    if arguments.jobs < 1:
        parser.error("--jobs must be at least 1")
    known = DAY_RELATIONS if arguments.family == "days" else RELATIONS
    chosen = [] if arguments.relations is None else sorted(arguments.relations or known)
    if not set(chosen) <= set(known):
        parser.error(f"the relations of these scenarios are {', '.join(known)}")
    arguments.relations = chosen
    return arguments


def _print_alarms(row: Row) -> None:
    for line in row["alarms"]:
        print(f"seed {row['seed']} {row['protocol']} {line}", flush=True)


@commands.temporary_permissions()
def main(argv: list[str] | None = None) -> int:
    """Run the seeds that the journal lacks, and print the totals of all requested seeds."""
    arguments = _arguments(argv)
    if arguments.toml is not None:
        print(resolved_toml(FAMILIES[arguments.family](arguments.toml)), end="")
        return 0
    folder, seeds, relations = arguments.out, arguments.seeds, arguments.relations
    name = "-".join([source_digest(ROOT, "tests/properties"), arguments.family, *relations])
    journal = Journal(folder / f"{name}.jsonl", fresh=arguments.fresh)
    for seed in seeds:
        if str(seed) in journal:
            _print_alarms(journal[str(seed)])
    missing = [seed for seed in seeds if str(seed) not in journal]
    task = partial(measure, relations=relations, folder=folder, family=arguments.family)
    try:
        for row in _measured(task, missing, arguments.jobs):
            journal.add(str(row["seed"]), row)
            _print_alarms(row)
    except KeyboardInterrupt:
        print(f"interrupted; {len(journal)} results are kept in {journal.path}")
        return 130
    rows = [journal[str(seed)] for seed in seeds]
    print(*totals(rows), f"journal: {journal.path}", sep="\n")
    judged = sum(not row["not_judged"] for row in rows)
    return int(any(row["alarms"] for row in rows) or judged < MIN_JUDGED * len(rows))


if __name__ == "__main__":
    sys.exit(main())
