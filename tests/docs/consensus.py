"""Builds the PBFT and QBFT comparison table by running the command in the reference."""

import csv
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from chainsim.support.text.quantities import seconds
from tests.docs.pages import ROOT, Session, blocks, listed

PAGE = ROOT / "docs/reference/measurements.md"
WAITS = (
    "no faults",
    "v0 crashes",
    "v0 proposes two blocks at a time",
    "v0 proposes as late as it can",
    "Singapore is cut off for 10 s",
)
"""Row labels for the fault lists in the page's command, in order."""
TOTALS = {
    "messages per block": ("agreement_messages", 1),
    "kB per block": ("agreement_bytes", 1000),
    "signatures made per block": ("signatures", 1),
    "signatures checked per block": ("verifications", 1),
}
"""Row label -> CSV column and divisor."""

Run = dict[str, str]
"""One row of ``run --vary --csv``."""


class Column(NamedTuple):
    """A protocol with a number of validators."""

    validators: str
    protocol: str


def compared() -> tuple[tuple[str, ...], Iterator[tuple[str, ...]]]:
    """Returns the comparison table's heading and rows, with a column per size and protocol."""
    columns: dict[Column, list[Run]] = {}
    for run in runs():
        assert run["exit_code"] == "0", run
        of = Column(run["validators"], run["consensus.protocol"])
        columns.setdefault(of, []).append(run)
    heading = (f"{of.protocol.upper()}, n = {of.validators}" for of in columns)
    return ("finality: median, longest", *heading), rows(list(columns.values()))


def rows(columns: list[list[Run]]) -> Iterator[tuple[str, ...]]:
    """Yields finality under each fault list, then the cost per block without faults."""
    for happens, of_each in zip(WAITS, zip(*columns, strict=True), strict=True):
        waits = ([int(run[f"finality_{what}"]) for what in ("p50", "max")] for run in of_each)
        yield happens, *(f"{seconds(median)}, {seconds(longest)}" for median, longest in waits)
    for name, (total, unit) in TOTALS.items():
        yield (
            name,
            *(f"{int(quiet[total]) / unit / int(quiet['height']):.0f}" for quiet, *_ in columns),
        )


def runs() -> list[Run]:
    """Runs the page's protocol comparison command and returns its CSV rows."""
    page = PAGE.read_text("utf-8")
    commands = (
        line for block in blocks(page) if block.language == "sh" for line in listed(block.text)
    )
    command = next(line for line in commands if "--vary consensus.protocol=" in line)
    with TemporaryDirectory() as folder:
        session = Session(Path(folder))
        session.save_scenarios(page)
        return list(csv.DictReader(session.run(f"{command} --csv").splitlines()))
