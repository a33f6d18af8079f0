"""The summary lists every validator that was ever a member, and when it joined or left."""

import io
from pathlib import Path

import pytest
from rich.console import Console

from chainsim.report.comparison.differences import compare
from chainsim.report.terminal.summary import print_summary
from chainsim.results.figures.validators.seats import terms
from chainsim.results.values.summary import RunSummary, Term
from chainsim.runs.folder_writing.recorded import run_recorded
from consensus.types import Committee, Member
from scenarios.loader import load, load_text

pytestmark = pytest.mark.slow


def committee(epoch: int, names: str, key: bytes = b"k") -> Committee:
    return Committee(epoch, (Member(name, key) for name in names))


def test_membership_periods_of_validators_are_tracked_across_epochs() -> None:
    epochs = [
        (1, committee(0, "abcd")),
        (11, committee(1, "abcde")),
        (21, committee(2, "bcde")),
        (31, committee(3, "bcde", b"new")),
        (41, committee(4, "bcdea")),
    ]
    always = (Term(from_height=1),)
    assert terms(epochs) == {
        "a": (Term(from_height=1, until_height=20), Term(from_height=41)),
        "b": always,
        "c": always,
        "d": always,
        "e": (Term(from_height=11),),
    }


@pytest.fixture(scope="module")
def summary(tmp_path_factory: pytest.TempPathFactory) -> RunSummary:
    """Exchange-b joins, then v0 leaves."""
    runs = tmp_path_factory.mktemp("runs")
    return run_recorded(
        load("add-and-remove-validator", ["workload[0].arrivals=even"]), runs, "off"
    )


def test_summary_records_when_validators_joined_and_left(summary: RunSummary) -> None:
    assert {node.id: node.came_and_went for node in summary.nodes} == {
        "v0": "left after height 90",
        "v1": "",
        "v2": "",
        "v3": "",
        "exchange-b": "joined at height 26",
    }
    joined = summary.nodes[-1]
    assert (joined.role, joined.city, joined.height) == ("exchange", "karachi", summary.height)


def test_membership_changes_appear_in_summary_text_and_comparison(summary: RunSummary) -> None:
    stream = io.StringIO()
    print_summary(Console(file=stream, width=120, color_system=None), summary)
    rows = {line.split()[0]: line for line in stream.getvalue().splitlines() if line.strip()}
    assert rows["v0"].rstrip().endswith("caught up, left after height 90")
    assert rows["exchange-b"].rstrip().endswith("caught up, joined at height 26")
    found = compare([Path(summary.run_dir)] * 2)
    (row,) = [row for row in found.rows if row.name == "exchange-b"]
    assert row.values[0].endswith("joined at height 26")


ADD_MEMBER = """
checkpoint_interval = 5
window = 10

[[workload]]
kind = "script"

[[workload.steps]]
at = "1s"
from = "v0"
cosigners = ["v1", "v2", "v3"]
tx = "VALIDATOR_UPDATE"
expect_code = "OK"

[workload.steps.body]
change = "add"
validator = "dealer-a"
public_key = "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a"
"""


def test_summary_lists_a_member_without_a_node_as_down(tmp_path: Path) -> None:
    head = 'schema = 6\nname = "x"\nduration = "9s"\nvalidators = 4\n'
    scenario = load_text(f'{head}genesis = {{ include = "cash" }}\n[consensus]{ADD_MEMBER}')
    *_, last = run_recorded(scenario, tmp_path, "off").nodes
    assert (last.id, last.up, last.came_and_went) == ("dealer-a", False, "joined at height 11")
