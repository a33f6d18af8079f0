"""On a terminal of 80x24, a failed run ends with what went wrong and its verdict."""

import re
from collections.abc import Callable
from pathlib import Path
from string import ascii_uppercase

import pytest
from msgspec.structs import replace
from rich.cells import chop_cells

from chainsim import run
from chainsim.cli.common import output, run_output
from chainsim.results.values.summary import CheckLine, ExpectationLine, RunSummary
from tests.unit.cli.conftest import Chainsim
from tests.unit.cli.printed import brief_words

pytestmark = pytest.mark.slow

FOR_ENGINEERS = re.compile(r"(?<!-)\b[0-9a-f]{8,}\b|\brules? \d|kind = ")
"""A hash outside a folder's name, a rule's number, or a quoted fault."""
STALL = """
schema = 6
name = "two-of-four-validators-are-down-until-the-end-of-the-run"
duration = "3s"
calendar.day = "20s"
validators = 4
consensus.signatures = "fast"
workload = [{ kind = "transfers", rate = "1/s", arrivals = "even", start = "2s", stop = "3s" }]
faults = [{ kind = "crash", nodes = ["v0", "v1"], at = "1s" }]
"""

Screen = Callable[[RunSummary], str]


def last_screen(text: str) -> str:
    """The words of the 23 rows above the prompt."""
    rows = [row for line in text.splitlines() for row in chop_cells(line or " ", 80)]
    return " ".join(" ".join(rows[-23:]).split())


@pytest.fixture(autouse=True)
def _terminal(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(output, "invocation", lambda: "chainsim")
    monkeypatch.setenv("COLUMNS", "80")


@pytest.fixture
def screen(capsys: pytest.CaptureFixture[str]) -> Screen:
    def show(summary: RunSummary) -> str:
        run_output.show(summary, as_json=False)
        return last_screen(capsys.readouterr().out)

    return show


@pytest.fixture(scope="module")
def bond() -> RunSummary:
    return replace(run("fork-bond").summary, run_dir="runs/bond", exit_code=3)


def test_a_fork_ends_with_branches_culprits_and_the_largest_disputed_balance(
    bond: RunSummary, screen: Screen
) -> None:
    text = screen(bond)
    assert "branch A, up to block 5: held by the finance ministry" in text
    assert "branch B, up to block 5: held by the central bank" in text
    assert "Signed votes prove Exchange A and Exchange B guilty" in text
    assert "on branch A on branch B elm/bonds 1,000,000.00 EUR of BILL 0.00 EUR of BILL" in text
    assert "checks: agreement, one-prepared-digest, equal-state-roots" in text
    assert "the ledger forked at block 5; SAFETY IS VIOLATED" in text
    assert not FOR_ENGINEERS.search(text)
    assert text.count("chainsim ") == 4


@pytest.mark.parametrize("count", [2, 4, 20])
def test_a_fork_of_many_validators_with_long_names_ends_with_culprits_balances_and_a_users_check(
    bond: RunSummary, screen: Screen, count: int
) -> None:
    def banks(group: str) -> tuple[str, ...]:
        return tuple(f"{group}{number}-commercial-bank-limited" for number in range(30))

    branches = tuple(
        replace(bond.fork.branches[0], name=name, validators=banks(name))
        for name in ascii_uppercase[:count]
    )
    fork = replace(bond.fork, branches=branches, culprits=banks("x"), not_compared=banks("x"))
    own = CheckLine(name="mine:Cap", kind="safety", ok=False, detail="Elm holds 100 % of BILL")
    unmet = (ExpectationLine(name="min_height", ok=False, wanted="9", got="5"),) * 9
    summary = replace(bond, fork=fork, checks=(*bond.checks, own), expectations=unmet)
    # The drawing cuts off no name, so with these it begins above the last screen.
    for name in ascii_uppercase[:count]:
        assert f"branch {name}, up to block 5: held by {name}0-commercial" in brief_words(summary)
    text = screen(summary)
    assert "the ledger forked at block 5" in text
    assert "Signed votes prove x0-commercial" in text
    assert "elm/bonds 1,000,000.00 EUR" in text
    assert "mine:Cap: Elm holds 100 % of BILL" in text


def test_a_fork_does_not_hide_that_money_was_created(bond: RunSummary, screen: Screen) -> None:
    created = CheckLine(name="conservation", kind="money", ok=False, detail="5.00 EUR appeared")
    checks = (bond.checks[0], created)
    assert "conservation: 5.00 EUR appeared" in screen(replace(bond, checks=checks))


@pytest.mark.parametrize("protocol", ["pbft", "qbft", "raft"])
def test_a_stall_ends_with_who_waits_since_when_and_why(chainsim: Chainsim, protocol: str) -> None:
    Path("stall.toml").write_text(STALL, "utf-8")
    done = chainsim("run", "stall.toml", "--set", f"consensus.protocol={protocol}", COLUMNS="80")
    text = last_screen(done.stdout)
    assert re.search(r"From 2 s on, dealer-\w waited until the end of the run", text)
    assert "v0, v1 were not running, which left 2 of the 3 validators" in text
    assert "LIVENESS IS VIOLATED" in text
    assert not FOR_ENGINEERS.search(text.partition("chainsim show")[0])  # long commands wrap
    assert 'kind = "crash"' in " ".join(chainsim("replay", "@last", "--verbose").stdout.split())


def test_a_command_loses_its_label_before_its_folder(bond: RunSummary, screen: Screen) -> None:
    folder = "runs/" + "x" * 45
    assert f"{folder} chainsim replay {folder} --timeline" in screen(replace(bond, run_dir=folder))
