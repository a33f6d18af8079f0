"""``chainsim stress``: its findings, its folder, resuming, and its refusals."""

import csv
import errno
import json
import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

import chainsim as api
from chainsim.studies.stress.confirmation import ScreenedRuns
from tests.cases import sized
from tests.sources import ROOT
from tests.unit.cli.stress_market import MARKET, RATE, log

pytestmark = pytest.mark.usefixtures("shared_runs")

MINUTE_US = 60_000_000
STRESS = ("stress", "market.toml", "--jobs", "1", "--set", RATE)
SMALL = (*STRESS, "--targets", "city:north,birch", "--every", "6h")
BOUND = 'expect.metric=[{name="value_held_up",op="<=",value="9000.00 EUR"}]'
LOGGED = MARKET.partition('kind = "script"')[0] + 'kind = "log"\nqueue = true\nrows = "a.csv"\n'


@pytest.fixture(autouse=True)
def _market(tmp_path):
    (tmp_path / "market.toml").write_text(MARKET)


def write_log(name, payer, day=11):
    row = f"2027-03-{day},10:30,{payer}/a,alder/a,700.00,EUR"
    Path(name).write_text(f"Date,Time,Sender,Receiver,Amount,Currency\n{row}\n")


@pytest.mark.slow
@pytest.mark.usefixtures("without_summary_runs")
def test_the_findings_are_those_worked_out_by_hand_and_only_they_are_confirmed(chainsim):
    result = json.loads(chainsim(*STRESS, "--json").stdout)
    [section] = result["findings"]["sections"]
    hold_up, finish = section["hold_up"], section["finish"]
    # From 15:00, North stops all three payments of the afternoon: 3,000 + 7,200 + 3,500 EUR.
    assert (hold_up["outage"]["target"], hold_up["outage"]["when"]) == ("North", "15:00")
    assert hold_up["outage"]["value"] == section["overrun"]["value"] == 13_700_00
    assert hold_up["quorum"] == {"total": 4, "needed": 3, "lost": 2}
    assert (hold_up["institution"]["target"], hold_up["institution"]["value"]) == ("cedar", 7200_00)
    # The last payment is that of Birch at 15:30.
    assert (finish["late_us"], finish["finish"]) == (90 * MINUTE_US, "2027-03-11T17:30:00")
    assert (section["failure"], result["findings"]["halted_by"]) == (None, ["North"])
    confirmed = [run for run in result["runs"] if run["screening"] == "confirmed"]
    assert (len(result["runs"]), len(confirmed)) == (38, 3)

    words = shlex.split(confirmed[0]["command"])
    single = json.loads(chainsim(*words[words.index("run") :], "--json").stdout)
    assert single["settlements"]["hold_ups"] == confirmed[0]["money"]["hold_ups"]
    files = sorted(path.name for path in Path(result["page"]).parent.iterdir())
    assert files == ["journal.jsonl", "rows.csv", "starts.jsonl", "stress.html"]


@pytest.mark.slow
def test_the_terminal_shows_the_findings_on_one_screen(chainsim, golden):
    done = chainsim(*SMALL)
    assert "in place of the scenario's faults." in done.stderr
    assert "expect.sometimes" not in done.stderr
    assert "North" in done.stderr.partition("Provisional ranking")[2]
    assert len(done.stdout.splitlines()) < 20
    golden("stress.txt", done.stdout)


@pytest.mark.slow
@pytest.mark.parametrize("mode", sized([()], [(), ("--full",)]))
def test_a_test_that_was_killed_at_any_line_resumes_to_the_same_rows_and_page(chainsim, mode):
    whole = chainsim(*SMALL, *mode, "--json").stdout
    page = Path(json.loads(whole)["page"])
    html, journal = page.read_bytes(), page.with_name("journal.jsonl")
    lines = journal.read_bytes().splitlines(keepends=True)
    assert b"rovisional" not in html
    for kept in (3, len(lines) - 1, len(lines)):
        journal.write_bytes(b"".join(lines[:kept]) + lines[-1][:50])
        done = chainsim(*SMALL, *mode, "--json", "--resume")
        assert f"resumes after {kept - 1} finished runs" in done.stderr
        assert (done.stdout, page.read_bytes()) == (whole, html)
        assert len(journal.read_bytes().splitlines()) == len(lines) + 1  # no run was repeated


@pytest.mark.slow
def test_a_changed_data_file_starts_the_test_again_and_keeps_the_earlier_page(chainsim):
    Path("market.toml").write_text(LOGGED)
    write_log("a.csv", "birch")
    assert "holds up 700.00 EUR, 100 %" in chainsim(*STRESS, "--targets", "birch").stdout
    write_log("a.csv", "cedar")
    done = chainsim(*STRESS, "--targets", "birch", "--resume")
    assert "has changed, so the test starts again" in done.stderr
    assert done.stdout.startswith("No tested outage holds up any EUR for more than 60 s.")
    first, second = sorted(Path("runs").iterdir())
    assert "holds up 700.00 EUR, 100 %" in (first / "stress.html").read_text("utf-8")
    first.rename("elsewhere")
    done = chainsim(*STRESS, "--targets", "birch", "--resume")
    assert ("resumes after" in done.stderr, second.name in done.stdout) == (True, True)


@pytest.mark.slow
def test_the_table_has_each_largest_failure_and_says_what_it_leaves_out(chainsim, monkeypatch):
    monkeypatch.setattr("chainsim.cli.write_and_run.stress_view.TARGETS", 2)
    _, day = log(
        ("10:30:00", "birch", "alder", 200, "10:45:00"),
        ("11:00:00", "cedar", "alder", 50, "11:15:00"),
        ("13:30:00", "birch", "alder", 700),
        ("13:30:00", "alder", "birch", 900),
    )
    targets = ("--targets", "alder.desk,birch,cedar")
    table = chainsim(*STRESS, *targets, "--every", "6h", "--set", day).stdout.partition("In EUR")[2]
    # Nothing fails at the worst start of Birch, which still gets only one line.
    assert re.fullmatch(r"birch +13:\S+ +~?700.00 +2 h +200.00", table.splitlines()[2])
    assert (
        "can have another start. Not shown: 1 other target, whose largest hold-up is 50.00 EUR, "
        "and whose largest failure is 50.00 EUR."
    ) in " ".join(table.split())


@pytest.mark.slow
def test_the_logs_of_two_dates_get_no_winner_but_a_critical_target_each(chainsim):
    Path("market.toml").write_text(LOGGED.replace("2027-03-11T20:00:00", '"20h"'))
    write_log("a.csv", "birch")
    write_log("b.csv", "cedar", day=12)
    logs = (*STRESS, "--targets", "birch,cedar", "--vary", "workload[1].rows=a.csv,b.csv")
    assert "vary calendar.start with them" in chainsim(*logs).stderr
    done = chainsim(*logs, "--vary", "calendar.start=2027-03-11,2027-03-12", "--json")
    findings = json.loads(done.stdout)["findings"]
    assert findings["remedies"] == []
    assert list(findings["sections"][0]["critical"].values()) == ["birch", "cedar"]


@pytest.mark.slow
def test_a_strict_test_judges_every_outage_by_an_expectation_of_the_file(chainsim):
    Path("market.toml").write_text(f"{BOUND}\n{MARKET}")
    assert chainsim(*SMALL, "--strict").returncode == 1
    done = chainsim(*SMALL, "--junit", "out.xml")
    assert (done.returncode, "2 of 6 runs fail" in done.stderr) == (1, True)
    assert 'tests="6" failures="2" errors="0" skipped="0"' in Path("out.xml").read_text()


@pytest.mark.slow
def test_an_expectation_that_is_given_to_the_test_judges_every_outage(chainsim, tmp_path):
    assert chainsim(*SMALL, "--set", BOUND).returncode == 1
    test = api.stress(MARKET, [RATE, BOUND], targets=["birch"], every="6h", out=tmp_path)
    assert "screened" not in test.table["verdict"]


@pytest.mark.slow
def test_python_runs_in_full_what_it_cannot_screen_and_says_why(tmp_path):
    test = api.stress(MARKET, targets=["birch"], every="6h", rank="longest_wait", out=tmp_path)
    assert test.table["screening"] == ["confirmed"] * 3
    assert "and not longest_wait" in test.notes[-1]
    assert "birch" in test.verdict


@pytest.mark.slow
def test_the_page_needs_no_report_extra_and_keeps_markup_as_text(tmp_path):
    marked = MARKET.replace('{ id = "birch",', '{ id = "birch", name = "<i>B</i> [red]",')
    (tmp_path / "market.toml").write_text(marked)
    program = (
        f"import sys; sys.path.insert(0, {str(ROOT)!r}); "
        "sys.modules.update(bokeh=None, matplotlib=None, numpy=None); "
        "from chainsim.cli import main; main()"
    )
    command = [sys.executable, "-c", program, *STRESS, "--targets", "birch"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=True)
    [page] = (path.read_text("utf-8") for path in tmp_path.glob("runs/*/stress.html"))
    assert "<i>B</i> [red]" in done.stdout
    assert ("&lt;i&gt;B" in page, "<i>B" in page, "<svg" in page) == (True, False, True)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (("stress", "explore-protocol"), "no assets that an outage could hold up. Use run --vary"),
        (("stress", "quick"), "which quick lacks. Use run --vary"),
        ((*STRESS, "--for", "0s"), "--for: expected a time above zero"),
        ((*STRESS, "--every", "1us"), "limit of 100,000; raise --every, or choose fewer --targets"),
        ((*STRESS, "--targets", "brich"), 'did you mean "birch"'),
        ((*STRESS, "--vary", "faults[0].for=1h,2h"), "Choose its outages with --for"),
        ((*STRESS, "--rank", "value_heldup"), 'did you mean "value_held_up"'),
    ],
)
def test_what_cannot_be_tested_is_refused_with_a_remedy(chainsim, arguments, message):
    done = chainsim(*arguments)
    assert (done.returncode, done.stdout) == (2, "")
    assert message in " ".join(done.stderr.split())
    assert not Path("runs").exists()


@pytest.mark.slow
def test_pairs_find_a_loss_that_neither_bank_causes_alone(chainsim):
    # Birch's payment fails at 15:45 without Alder's money, unless Cedar's 3,000 EUR replace it.
    steps = ["[3].body.amount=3000.00 EUR", "[4].body.deadline=2027-03-11T15:45:00"]
    settings = [f"workload[1].steps{step}" for step in steps]
    settings += ["genesis.accounts[2].balance[0]=9000.00 EUR"]
    options = [word for setting in settings for word in ("--set", setting)]
    targets = ("--targets", "alder.desk,cedar,pairs", "--every", "6h")
    result = json.loads(chainsim(*STRESS, *options, *targets, "--json").stdout)
    failure = result["findings"]["sections"][0]["failure"]["outage"]
    assert (failure["value_failed"], failure["is_confirmed"]) == (3500_00, True)
    assert sorted(failure["target"].split(" + ")) == ["alder's own system", "cedar"]
    assert (result["findings"]["scope"]["institutions"], result["findings"]["scope"]["pairs"]) == (
        2,
        1,
    )
    with Path(result["page"]).with_name("rows.csv").open() as file:
        rows = list(csv.DictReader(file))
    assert all(bool(row["faults[0].node"]) != bool(row["faults[0].nodes"]) for row in rows)


@pytest.mark.slow
def test_a_provisional_page_stands_while_the_full_runs_go_on(chainsim, monkeypatch):
    pages = []

    def confirm(*_arguments):
        pages.extend(path.read_text("utf-8") for path in Path("runs").glob("*/stress.html"))
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(ScreenedRuns, "_run_here", confirm)
    done = chainsim(*SMALL)
    [page] = pages
    assert "This page is provisional" in page
    assert "holds up 13,700.00 EUR" in page
    assert "was interrupted" not in page
    assert "come from full simulations" not in page
    # The full disk stands for any loss of the second half of a test.
    assert done.returncode == 70
    assert re.search(r"disk for runs/market-stress-\w+\..*with --resume", done.stderr, re.DOTALL)
