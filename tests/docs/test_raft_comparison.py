"""The comparison with Raft in docs/guides/which-consensus.md and docs/reference/protocols.md."""

from __future__ import annotations

import csv
import re
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from consensus.types import max_byzantine, max_faulty, quorum_size
from tests.docs.consensus import PAGE, Run
from tests.docs.generated import table
from tests.docs.pages import ROOT, Session, blocks, listed
from tests.etcd import TARGET, adapter, needs_etcd

GUIDE = ROOT / "docs/guides/which-consensus.md"
MEASURED = re.compile(r"(?<=<!-- measured with etcd -->\n).*?(?=<!-- end -->)", re.DOTALL)
PROTOCOLS = {"pbft": "PBFT", f"exec:{TARGET}": "Raft (etcd)"}
ROWS: tuple[tuple[str, bool, Callable[[Run], str]], ...] = (
    ("median finality, ms", False, lambda run: f"{int(run['finality_p50']) / 1e3:.0f}"),
    ("longest finality, ms", False, lambda run: f"{int(run['finality_max']) / 1e3:.0f}"),
    (
        "longest finality if the leader crashes, s",
        True,
        lambda run: f"{int(run['finality_max']) / 1e6:.1f}",
    ),
    ("messages per block", False, lambda run: per_block(run, "agreement_messages")),
    ("signatures made per block", False, lambda run: per_block(run, "signatures")),
    ("signatures checked per block", False, lambda run: per_block(run, "verifications")),
)
"""Each row's label, whether it is about the runs with a crash, and its value in one run."""


def per_block(run: Run, total: str) -> str:
    return f"{int(run[total]) / int(run['height']):.0f}"


def rows(runs: list[Run]) -> Iterator[list[str]]:
    for label, has_crash, value in ROWS:
        chosen = [run for run in runs if ("crash" in run["faults"]) == has_crash]
        cells = [label]
        for protocol in PROTOCOLS:
            values = {value(run) for run in chosen if run["consensus.protocol"] == protocol}
            ends = min(values, key=float), max(values, key=float)
            cells.append(" to ".join(dict.fromkeys(ends)))
        yield cells


@pytest.mark.slow
@needs_etcd
def test_measured_table_matches_the_output_of_its_command(
    tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    page, session = PAGE.read_text("utf-8"), Session(tmp_path)
    session.save_scenarios(page)
    (tmp_path / "build").symlink_to(adapter().parent)
    lines = (line for it in blocks(page) if it.language == "sh" for line in listed(it.text))
    command = next(line for line in lines if f"exec:{TARGET}" in line)
    runs = list(csv.DictReader(session.run(f"{command} --csv").splitlines()))
    assert {run["exit_code"] for run in runs} == {"0"}
    today = MEASURED.sub(table(("", *PROTOCOLS.values()), rows(runs)), page)
    if request.config.getoption("--golden-update"):
        PAGE.write_text(today, encoding="utf-8")
    else:
        assert today == page, "make golden-update regenerates the page"


def test_documented_quorums_and_tolerances_match_the_code() -> None:
    def cell(count: Callable[..., int], model: str) -> str:
        counts = [count(n, model) for n in (3, 4, 7, 16)]
        return ", ".join(map(str, counts)) if any(counts) else "none"

    for label, count in (
        ("quorum of 3, 4, 7 and 16 validators", quorum_size),
        ("crashes tolerated", max_faulty),
        ("Byzantine validators tolerated", max_byzantine),
    ):
        row = f"| {label} | {cell(count, 'byzantine')} | {cell(count, 'crash')} |"
        assert row in GUIDE.read_text("utf-8")
