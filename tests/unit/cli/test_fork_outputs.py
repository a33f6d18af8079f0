"""Every output of a forked run leads with the fork, and none calls the ledger common."""

import io
import json
import re
from pathlib import Path

import pytest
from msgspec import UNSET
from msgspec.structs import replace
from rich.console import Console

from chainsim import run, testing
from chainsim.api.results import Run
from chainsim.examples.two_phase import TwoPhase
from chainsim.report.terminal.summary import print_summary
from chainsim.report.wording.summary.overview import overview_of
from chainsim.results.values.summary import RunSummary, from_json
from tests.simulation.attacks.forks import forgetting, forked
from tests.unit.cli.conftest import Chainsim

pytestmark = pytest.mark.slow

HEADING = "At 2027-03-01 00:00:05, the ledger forked at block 5"
MARKUP = "<b>[red]Bank</b>"


@pytest.fixture(scope="module")
def bond(tmp_path_factory: pytest.TempPathFactory) -> Run:
    return run("fork-bond", {"validators[3].name": MARKUP}, out=tmp_path_factory.mktemp("fork"))


def printed(summary: RunSummary, *, brief: bool = True, encoding: str = "utf-8") -> str:
    file = io.TextIOWrapper(io.BytesIO(), encoding)
    console = Console(file=file, width=80, record=True)
    print_summary(console, summary, brief=brief)
    return console.export_text()


@pytest.mark.parametrize("brief", [True, False])
def test_the_screen_that_ends_with_the_verdict_has_sides_culprits_and_balances(
    bond: Run, brief: bool
) -> None:
    text = printed(bond.summary, brief=brief)
    lines = [line.rstrip() for line in text.splitlines()]
    end = next(place for place, line in enumerate(lines) if line.startswith("! the ledger forked"))
    screen = "\n".join(lines[max(0, end - 22) : end + 1])
    assert "block 4 ─┬─ branch A, up to block 5: held by the finance ministry\n" in screen
    assert f"└─ branch B, up to block 5: held by {MARKUP}\n" in screen
    assert "prove Exchange A and Exchange B guilty" in screen
    assert re.search(r"elm/bonds +1,000,000.00 EUR of BILL +0.00 EUR of BILL", screen)
    assert "measured on branch A" in " ".join(text.split())
    # The short summary has the sides only once, in the drawing.
    assert bool(re.search(r"central-bank.* on branch B", text)) != brief
    assert not re.search("caught up|no proof against|…", text)


def test_a_terminal_without_unicode_gets_a_drawing_in_ascii(bond: Run) -> None:
    assert "block 4 -+- branch A" in printed(bond.summary, encoding="ascii")


def test_json_and_the_python_result_lead_with_the_fork(bond: Run) -> None:
    text = (bond.folder / "summary.json").read_bytes()
    assert next(iter(json.loads(text))) == "fork"
    assert from_json(text).fork == bond.fork
    assert repr(bond).startswith(HEADING)
    assert bond.verdict.startswith("the ledger forked at block 5; ")
    # The second sale's deadline is at 17:00, long after the end of the run.
    assert "on branch A, 990,000.00 EUR remained open" in bond.verdict
    assert "<b>[red]" not in bond._repr_html_()


def test_the_run_saves_a_valid_proof_against_each_culprit(bond: Run, chainsim: Chainsim) -> None:
    assert [proof.node for proof in bond.fork.proofs] == ["exchange-a", "exchange-b"]
    for proof in bond.fork.proofs:
        assert chainsim("verify", str(bond.folder / proof.evidence)).returncode == 0
    assert bond.summary.highlights.culprits == ("exchange-a",)


def test_the_report_leads_with_the_fork(bond: Run, chainsim: Chainsim) -> None:
    chainsim("report", str(bond.folder), "-o", "out.html")
    page = re.sub(r"(?s)<(script|style|pre).*?</\1>", "", Path("out.html").read_text("utf-8"))
    assert page.index(HEADING) < page.index("designed to show")
    assert "held by &lt;b&gt;[red]Bank&lt;/b&gt;" in page
    assert "✗ on branch B" in page
    assert 'data-culprit="exchange-b"' in page
    assert "caught up" not in page
    assert overview_of(bond.summary).story.is_in_doubt  # so its opening has only alarms


def test_a_stored_fork_of_an_earlier_release_says_what_it_lacks(bond: Run) -> None:
    text = " ".join(
        printed(replace(bond.summary, fork=UNSET, version="0.9.0"), brief=False).split()
    )
    assert "Release 0.9.0 did not record who is on which branch" in text
    assert "caught up" not in text


def test_comparisons_and_variations_name_the_fork(bond: Run, chainsim: Chainsim) -> None:
    compared = chainsim("compare", str(bond.folder), str(bond.folder), COLUMNS="200").stdout
    assert "the ledger forked at block 5, and its figures were measured on branch A" in compared
    varied = chainsim("run", "fork-bond", "--vary", "consensus.protocol=qbft", "--jobs", "1")
    assert "the ledger forked in 1 of 1 runs" in varied.stdout


def test_a_fork_that_a_snapshot_ended_is_not_told_as_two_ledgers() -> None:
    told = " ".join(repr(run(forked(forgetting(["v0", "v1"], [["v2"], ["v3"]]), stop_s=5))).split())
    assert "have since left all but one of its branches" in told
    assert "abandoned by v3" in told


def test_a_failed_check_of_a_users_protocol_leads_with_the_branches() -> None:
    cluster = testing.cluster(protocol=TwoPhase, seed=0)
    cluster.drop("commit", probability=0.5)
    for word in "abcd":
        cluster.submit(word)
        cluster.run_for("1s")
    with pytest.raises(testing.CheckFailed) as failure:
        cluster.check("agreement")
    message = str(failure.value)
    assert re.match(r"agreement: at .*: a fork of the ledger\n\n  genesis ─┬─ branch A", message)
    assert message.index("no validator can be proven guilty") < message.index("decided batch")
