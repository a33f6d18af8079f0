"""Builds the PBFT and QBFT comparison table by running the command on its page."""

from __future__ import annotations

import csv
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from chainsim.text.quantities import seconds
from tests.docs.pages import ROOT, Session, blocks, listed

PAGE = ROOT / "docs/guides/which-consensus.md"
WAITS = (
    "while nothing fails",
    "v0 dies",
    "v0 proposes two blocks at a time",
    "v0 proposes as late as it can",
    "Singapore is cut off for 10 s",
)
"""What happens in the command's lists of faults, in their order."""
TOTALS = {
    "messages a block": ("agreement_messages", 1),
    "kB a block": ("agreement_bytes", 1000),
    "signatures made a block": ("signatures", 1),
    "signatures checked a block": ("verifications", 1),
}
"""Column of ``--csv``, and its unit."""

Run = dict[str, str]
"""A line of ``--csv``."""


class Column(NamedTuple):
    """A protocol with a number of validators."""

    validators: str
    protocol: str


def compared() -> tuple[tuple[str, ...], Iterator[tuple[str, ...]]]:
    """Heading and rows: a column for each size and protocol."""
    columns: dict[Column, list[Run]] = {}
    for run in runs():
        assert run["exit_code"] == "0", run
        of = Column(run["validators"], run["consensus.protocol"])
        columns.setdefault(of, []).append(run)
    heading = (f"{of.protocol.upper()}, n = {of.validators}" for of in columns)
    return ("clients wait: median, longest", *heading), rows(list(columns.values()))


def rows(columns: list[list[Run]]) -> Iterator[tuple[str, ...]]:
    """What clients wait with each list of faults; what a block costs without any."""
    for happens, of_each in zip(WAITS, zip(*columns, strict=True), strict=True):
        waits = ([int(run[f"finality_{what}"]) for what in ("p50", "max")] for run in of_each)
        yield happens, *(f"{seconds(median)}, {seconds(longest)}" for median, longest in waits)
    for name, (total, unit) in TOTALS.items():
        yield (
            name,
            *(f"{int(quiet[total]) / unit / int(quiet['height']):.0f}" for quiet, *_ in columns),
        )


def runs() -> list[Run]:
    """What the page's reader gets from its first command that compares protocols."""
    page = PAGE.read_text("utf-8")
    commands = (
        line for block in blocks(page) if block.language == "sh" for line in listed(block.text)
    )
    command = next(line for line in commands if "--vary consensus.protocol=" in line)
    with TemporaryDirectory() as folder:
        session = Session(Path(folder))
        session.save_scenarios(page)
        return list(csv.DictReader(session.run(f"{command} --csv").splitlines()))
