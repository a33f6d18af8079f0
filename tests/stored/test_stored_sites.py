"""The entry nodes and standby sites in stored run folders.

In the run of 0.9.0, Islamabad is down from 11:00 to 13:00. Validator v0 and bank C move to their
standby sites. Bank B has a second entry node, and bank A has none besides v2 in Islamabad.
"""

import gzip
import json
from pathlib import Path

import msgspec
import pytest

import chainsim as api
from chainsim.trace.recorder import read_trace
from chainsim.trace.records import Final, Moved, Routed
from scenarios.loader import load
from scenarios.tables.standby_spec import Standby
from tests.stored.runs import BOTH_SITES, RUNS, STANDBY

pytestmark = pytest.mark.slow

FOLDER = RUNS[STANDBY]
TRACE = FOLDER / "trace.jsonl.gz"
MINUTE_US = 60_000_000
OUTAGE_US = 11 * 60 * MINUTE_US + 500_000
"""The start of the outage; the calendar's first day begins at 0.5 s."""


def test_a_stored_scenario_keeps_its_entry_nodes_and_standby_sites() -> None:
    scenario = load(str(FOLDER / "scenario.toml"))
    parties = {party.id: party for party in scenario.genesis.parties}
    assert (parties["bank-a"].via, parties["bank-b"].via) == (("v2",), ("v2", "v1"))
    assert parties["bank-c"].standby == Standby(city="dubai", after=45 * MINUTE_US)
    assert scenario.validators[0].standby == Standby(city="karachi", after=20 * MINUTE_US)


def test_a_stored_trace_gives_its_moves_and_the_entry_nodes_of_its_requests() -> None:
    records = list(read_trace(TRACE))
    moves = [(move.node, move.city, move.at_us) for move in records if isinstance(move, Moved)]
    assert moves == [
        ("v0", "karachi", OUTAGE_US + 20 * MINUTE_US),
        ("bank-c", "dubai", OUTAGE_US + 45 * MINUTE_US),
    ]
    routes = [(route.node, route.via) for route in records if isinstance(route, Routed)]
    assert routes == [("bank-a", "v2"), ("bank-b", "v2"), ("bank-b", "v1"), ("bank-b", "v2")]
    answers = {(final.node, final.via) for final in records if isinstance(final, Final)}
    assert answers >= {("bank-a", "v2"), ("bank-c", msgspec.UNSET)}


@pytest.mark.usefixtures("without_summary_runs")
def test_a_stored_fault_of_both_sites_still_prevents_the_move(tmp_path: Path) -> None:
    """v2 crashes with ``sites = "both"``, and v3 with ``sites = "one"``."""
    repeated = api.run(str(RUNS[BOTH_SITES] / "scenario.toml"), out=tmp_path)
    for folder in (RUNS[BOTH_SITES], repeated.folder):
        records = read_trace(folder / "trace.jsonl.gz")
        assert [record.node for record in records if isinstance(record, Moved)] == ["v3"]


def test_every_record_of_a_stored_trace_with_sites_decodes_without_loss() -> None:
    lines = gzip.decompress(TRACE.read_bytes()).splitlines()
    for line, record in zip(lines, read_trace(TRACE), strict=True):
        assert json.loads(line).items() <= json.loads(msgspec.json.encode(record)).items()
