"""Runs the long acceptance measurements of one area: ``make acceptance AREA=foundation``.

An area is a list of named measurements. Results go to a journal, so an interrupted run resumes;
``--fresh`` discards it. ``--only sweep/`` runs and prints the measurements with that prefix.
``--sample N`` runs a small part, with its own journal. A complete area prints a table, and exits 1
if a figure misses its target. ``--save`` also writes the figures to ``tests/measured/``, for the
manual.
"""

import argparse
import json
import sys
from collections.abc import Callable

from rich.console import Console
from rich.progress import track
from rich.table import Table

import chainsim
from tools.acceptance import (
    absences,
    attacks,
    bugs,
    capacity,
    chains,
    coalitions,
    credit,
    dashboard,
    etcd,
    explore,
    false_alarms,
    foundation,
    harness,
    known_bugs,
    ledger,
    market,
    money,
    operators,
    outages,
    overload,
    pbft,
    qbft,
    real,
    scenarios,
    screening,
    screening_orders,
    service,
    sites,
    speed,
    stops,
    suite,
    tcp,
    thresholds,
    unseen,
    verdicts,
    worst_starts,
)
from tools.acceptance.command import ROOT, Scale, Verdict
from tools.commit import commit
from tools.journal import Journal, Step, source_digest

Area = tuple[Callable[[Scale], list[Step]], Callable[[Journal, Scale], list[Verdict]]]

AREAS: dict[str, Area] = {
    "foundation": (foundation.steps, foundation.verdicts),
    "ledger": (ledger.steps, ledger.verdicts),
    "chains": (chains.steps, chains.verdicts),
    "market": (market.steps, market.verdicts),
    "money": (money.steps, money.verdicts),
    "credit": (credit.steps, credit.verdicts),
    "absences": (absences.steps, absences.verdicts),
    "outages": (outages.steps, outages.verdicts),
    "explore": (explore.steps, explore.verdicts),
    "pbft": (pbft.steps, pbft.verdicts),
    "qbft": (qbft.steps, qbft.verdicts),
    "etcd": (etcd.steps, etcd.verdicts),
    "bugs": (bugs.steps, bugs.verdicts),
    "known-bugs": (known_bugs.steps, known_bugs.verdicts),
    "unseen": (unseen.steps, unseen.verdicts),
    "false-alarms": (false_alarms.steps, false_alarms.verdicts),
    "harness": (harness.steps, harness.verdicts),
    "scenarios": (scenarios.steps, scenarios.verdicts),
    "screening": (screening.steps, screening.verdicts),
    "screening-orders": (screening_orders.steps, screening_orders.verdicts),
    "worst-starts": (worst_starts.steps, worst_starts.verdicts),
    "speed": (speed.steps, speed.verdicts),
    "verdicts": (verdicts.steps, verdicts.verdicts),
    "service": (service.steps, service.verdicts),
    "stops": (stops.steps, stops.verdicts),
    "attacks": (attacks.steps, attacks.verdicts),
    "coalitions": (coalitions.steps, coalitions.verdicts),
    "thresholds": (thresholds.steps, thresholds.verdicts),
    "dashboard": (dashboard.steps, dashboard.verdicts),
    "sites": (sites.steps, sites.verdicts),
    "capacity": (capacity.steps, capacity.verdicts),
    "overload": (overload.steps, overload.verdicts),
    "operators": (operators.steps, operators.verdicts),
    "real": (real.steps, real.verdicts),
    "tcp": (tcp.steps, tcp.verdicts),
    "suite": (suite.steps, suite.verdicts),
}


def journal_of(area: str, scale: Scale, *, fresh: bool = False, to_save: bool = False) -> Journal:
    """Open an area's journal; each sample size has its own. So has each state of the source if
    the figures are to be saved, because they must not include results of older code."""
    part = "" if scale.sample is None else f"-sample-{scale.sample}"
    if to_save:
        part += f"-{source_digest(ROOT, suffixes=('.py', '.toml', '.csv'))}"
    return Journal(ROOT / ".acceptance" / f"{area}{part}.jsonl", fresh=fresh)


def _save(area: str, results: list[Verdict], steps: list[Step], journal: Journal) -> None:
    saved = {
        "version": chainsim.__version__,
        "commit": commit(),
        "figures": {verdict.figure: verdict.got for verdict in results},
        "steps": {step.name: journal[step.name] for step in steps},
    }
    path = ROOT / "tests/measured" / f"{area}.json"
    path.write_text(json.dumps(saved, indent=1) + "\n", encoding="utf-8")


def _positive(text: str) -> int:
    if not text.isdecimal() or not int(text):
        raise argparse.ArgumentTypeError(f"wanted a number above 0, not {text!r}")
    return int(text)


def main() -> int:
    """Run the measurements missing from the journal, and compare the results with the targets."""
    parser = argparse.ArgumentParser(prog="make acceptance", description=__doc__)
    parser.add_argument("area", choices=sorted(AREAS))
    parser.add_argument("--fresh", action="store_true", help="forget earlier results")
    parser.add_argument(
        "--only",
        metavar="PREFIX",
        default="",
        help="measurements with this prefix, like sweep/ or forensics",
    )
    size = parser.add_mutually_exclusive_group()
    size.add_argument("--sample", type=_positive, metavar="N", help="at most N of each thing")
    size.add_argument("--save", action="store_true", help="write tests/measured/AREA.json")
    arguments = parser.parse_args()
    steps, verdicts = AREAS[arguments.area]
    scale = Scale(arguments.sample)
    every = steps(scale)
    wanted = [step for step in every if step.name.startswith(arguments.only)]
    if not wanted:
        parser.error(f"no measurement of {arguments.area} begins with {arguments.only!r}")
    if arguments.fresh and arguments.only:
        parser.error("--fresh forgets all of an area: leave out --only")
    journal = journal_of(arguments.area, scale, fresh=arguments.fresh, to_save=arguments.save)
    console = Console(stderr=True)
    missing = [step for step in wanted if step.name not in journal]
    try:
        list(journal.resume(track(missing, description=arguments.area, console=console)))
    except KeyboardInterrupt:
        console.print(f"interrupted; {len(journal)} results are kept in {journal.path}")
        return 130
    if any(step.name not in journal for step in every):
        for step in wanted:
            print(json.dumps([step.name, journal[step.name]]))
        console.print(f"{len(journal)} of {len(every)} are measured: all of them will be judged")
        return 0
    table = Table("figure", "wanted", "got", "", title=journal.path.stem if journal.path else None)
    results = verdicts(journal, scale)
    for verdict in results:
        table.add_row(verdict.figure, verdict.wanted, verdict.got, "✓" if verdict.ok else "✗")
    Console().print(table)
    print(json.dumps({verdict.figure: verdict.got for verdict in results}))
    if arguments.save:
        _save(arguments.area, results, every, journal)
    return 0 if all(verdict.ok for verdict in results) else 1


if __name__ == "__main__":
    sys.exit(main())
