"""``chainsim compare``: tables, JSON, HTML and exit codes."""

import gzip
import json
import re
import shutil
from collections.abc import Iterator
from pathlib import Path
from unittest.mock import Mock

import pytest

import chainsim as api
from chainsim.cli.study_run import report
from chainsim.report.comparison import differences
from chainsim.runs import replay
from chainsim.runs.folder_writing.recorded import run_recorded
from chainsim.trace import shared_start
from chainsim.trace.recorder import read_trace
from chainsim.trace.records import Record
from tests.options import load
from tests.unit.cli.conftest import SMALL, Chainsim
from tests.unit.cli.stress_market import MARKET

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_runs")]


@pytest.fixture(scope="module")
def originals(tmp_path_factory: pytest.TempPathFactory) -> list[Path]:
    """Two identical runs, and one with more network jitter."""
    file = tmp_path_factory.mktemp("originals") / "small.toml"
    file.write_text(SMALL)
    scenarios = (load(str(file), changes) for changes in ([], [], ["network.jitter=0.3"]))
    return [Path(run_recorded(each, file.parent, "milestones").run_dir) for each in scenarios]


@pytest.fixture
def runs(chainsim: Chainsim, originals: list[Path]) -> list[str]:
    """Copies of the recorded runs in the working folder."""
    return [shutil.copytree(run, f"runs/{run.name}") for run in originals]


def test_compare_exits_0_for_identical_runs(chainsim: Chainsim, runs: list[str]) -> None:
    done = chainsim("compare", runs[0], runs[1])
    assert done.returncode == 0
    assert done.stdout.startswith("equal: ")
    assert " milestones" in done.stdout


def test_compare_names_the_rules_of_runs_whose_files_state_none(runs: list[str]) -> None:
    earlier = Path(runs[0], "summary.json")
    summary = json.loads(earlier.read_bytes())
    latest = summary["rules_version"]
    earlier.write_text(json.dumps(summary | {"rules_version": latest - 1}))
    [row] = differences.compare([Path(run) for run in runs[:2]]).differing
    assert (row.name, row.values) == ("genesis.rules_version", (str(latest - 1), str(latest)))


def test_compare_lists_only_differing_values_and_exits_1(
    chainsim: Chainsim, runs: list[str]
) -> None:
    done = chainsim("compare", runs[0], runs[2], "--verbose", COLUMNS="160")
    assert done.returncode == 1
    assert "≠ network.jitter" in done.stdout
    assert "≠ digest" in done.stdout
    assert "≠ seed" not in done.stdout
    assert f"differs from {Path(runs[0]).name} at milestone " in done.stdout
    assert done.stdout.rstrip().endswith("values differ")


def test_compare_json_matches_the_run_summaries(chainsim: Chainsim, runs: list[str]) -> None:
    done = chainsim("compare", *runs, "--json")
    assert done.returncode == 1
    found = json.loads(done.stdout)
    assert not found["equal"]
    rows = {(row["section"], row["name"]): row for row in found["rows"]}
    summaries = [json.loads((Path(run) / "summary.json").read_text()) for run in runs]
    assert rows["run", "digest"]["values"] == [s["digest"] for s in summaries]
    sent = [f"{s['messages']['sent']:,}" for s in summaries]
    assert rows["figures", "messages sent"]["values"] == sent
    for kind in summaries[0]["messages"]["by_type"]:
        counts = [f"{s['messages']['by_type'][kind]:,}" for s in summaries]
        assert rows["figures", f"sent {kind}"]["values"] == counts
    for number, check in enumerate(summaries[0]["checks"]):
        row = rows["checks", check["name"]]
        verdict = "holds" if check["judged"] else "not judged"
        assert row["values"][0] == f"{verdict}: {summaries[0]['checks'][number]['detail']}"
    assert rows["scenario", "network.jitter"]["values"] == ["0.1", "0.1", "0.3"]
    equal, parted = found["partings"]
    assert equal["difference"] is None
    assert equal["compared"] > 100
    assert parted["difference"]["index"] == parted["compared"] > 0
    assert parted["difference"]["recorded"] != parted["difference"]["replayed"]
    assert all(row["equal"] == (len(set(row["values"])) == 1) for row in rows.values())


def test_compare_detects_a_single_changed_trace_record(chainsim: Chainsim, runs: list[str]) -> None:
    trace = Path(runs[1]) / "trace.jsonl.gz"
    lines = gzip.decompress(trace.read_bytes()).decode().splitlines()
    changed = json.loads(lines[7])
    changed["at_us"] += 1
    lines[7] = json.dumps(changed)
    trace.write_bytes(gzip.compress("\n".join(lines).encode() + b"\n"))
    done = chainsim("compare", runs[0], runs[1])
    assert done.returncode == 1
    assert "at milestone 7" in done.stdout
    trace.write_bytes(trace.read_bytes()[:-40])
    assert chainsim("compare", runs[0], runs[1]).returncode == 1


@pytest.fixture
def decoded(monkeypatch: pytest.MonkeyPatch) -> list[Record]:
    """The trace records that are built from here on. Traces are compared line by line."""
    records = []

    def counting(path: Path, start_bytes: int) -> Iterator[Record]:
        for record in read_trace(path, start_bytes):
            records.append(record)
            yield record

    monkeypatch.setattr(replay, "read_trace", counting)
    monkeypatch.setattr(shared_start, "CHUNK_BYTES", 1)
    return records


def test_compare_builds_no_records_of_equal_traces_and_opens_only_one(
    originals: list[Path], decoded: list[Record], monkeypatch: pytest.MonkeyPatch
) -> None:
    opening = Mock(wraps=gzip.open)
    monkeypatch.setattr(gzip, "open", opening)
    [parting] = differences.compare(originals[:2]).partings
    assert (parting.difference, decoded, opening.call_count) == (None, [], 1)
    assert parting.compared == len(list(replay.milestones(originals[0] / "trace.jsonl.gz")))


def test_compare_builds_records_only_from_the_first_different_line(
    runs: list[str], decoded: list[Record]
) -> None:
    trace = Path(runs[1]) / "trace.jsonl.gz"
    *_, last = milestones = list(replay.milestones(trace))
    text = gzip.decompress(trace.read_bytes())
    trace.write_bytes(gzip.compress(text[: text.rindex(replay.record_text(last).encode())]))
    decoded.clear()
    [parting] = differences.compare([Path(run) for run in runs[:2]]).partings
    assert parting.difference == replay.Difference(
        len(milestones) - 1, replay.record_text(last), ""
    )
    assert decoded == [last]


def test_compare_counts_only_milestones_at_any_trace_level(
    originals: list[Path], tmp_path: Path
) -> None:
    scenario = load(str(originals[0].parent / "small.toml"))
    detailed = Path(run_recorded(scenario, tmp_path, "messages").run_dir)
    count = len(list(replay.milestones(originals[0] / "trace.jsonl.gz")))
    partings = differences.compare([detailed, detailed, originals[0]]).partings
    assert [(each.difference, each.compared) for each in partings] == [(None, count)] * 2


def test_compare_gives_the_size_of_numeric_changes(chainsim: Chainsim, runs: list[str]) -> None:
    summary = Path(runs[1]) / "summary.json"
    changed = json.loads(summary.read_text())
    before = changed["messages"]["sent"]
    changed["messages"]["sent"] = before + before // 2
    changed["finality_us"]["p50"] = None
    changed["checks"][0]["ok"] = False
    summary.write_text(json.dumps(changed))
    found = json.loads(chainsim("compare", runs[0], runs[1], "--json").stdout)
    rows = {row["name"]: row for row in found["rows"] if not row["equal"]}
    assert rows["messages sent"]["change"].startswith(f"+{before // 2:,} (+")
    assert rows["finality p50"]["values"][1] == "(none)"
    assert rows["finality p50"]["change"] == ""
    assert rows["agreement"]["values"][1].startswith("FAILS: ")
    assert len(rows) == 3


def test_compare_does_not_truncate_changes_at_80_columns(
    chainsim: Chainsim, runs: list[str]
) -> None:
    asked = ("compare", runs[0], runs[2])
    rows = json.loads(chainsim(*asked, "--json").stdout)["rows"]
    changes = [row["change"] for row in rows if not row["equal"]]
    shown = chainsim(*asked, "--all", COLUMNS="80").stdout
    # Beside the rate served, the rates of the whole run would understate the load.
    assert "final rate" in shown
    assert "final rate" not in chainsim(*asked, "--verbose").stdout
    assert any(changes)
    assert [change for change in changes if change not in shown] == []


def test_compare_html_has_full_digests_and_marks_differing_rows(
    chainsim: Chainsim, runs: list[str]
) -> None:
    done = chainsim("compare", runs[0], runs[2], "-o", "differences.html")
    assert (done.returncode, done.stdout.splitlines()[-1]) == (1, "differences.html")
    html = Path("differences.html").read_text("utf-8")
    assert "default-src 'none'" in html
    digest = json.loads((Path(runs[2]) / "summary.json").read_text())["digest"]
    assert digest in html
    assert '<tr class="differs" data-row="scenario network.jitter">' in html
    assert '<tr class="" data-row="run seed">' in html
    assert '<th scope="col">jitter 0.3</th>' in html


def test_the_top_of_the_page_has_the_uptime_even_where_it_is_equal(runs: list[str]) -> None:
    compared = differences.compare([Path(run) for run in runs[:2]])
    assert [row.equal for row in compared.top_rows if row.topic == "uptime_ppm"] == [True]


def test_fewer_than_two_runs_are_compared_with_the_run_before(
    chainsim: Chainsim, runs: list[str]
) -> None:
    def compared(*arguments: str) -> object:
        return json.loads(chainsim("compare", *arguments, "--json").stdout)["runs"]

    assert compared() == compared("@prev", "@last") == compared(runs[1], runs[2])
    assert compared(runs[1]) == compared(runs[0], runs[1])
    assert chainsim("compare", runs[0]).returncode == 2


@pytest.mark.parametrize(
    ("arguments", "complaint"),
    [
        (["@last", "nothing"], 'run "nothing" was not found'),
        (["@last", "@last", "-o", "no/such.html"], "can't write no/such.html"),
    ],
)
def test_compare_rejects_invalid_arguments(
    chainsim: Chainsim, runs: list[str], arguments: list[str], complaint: str
) -> None:
    done = chainsim("compare", *arguments)
    assert done.returncode == 2
    assert complaint in done.stderr


def test_compare_rejects_a_run_without_a_summary(chainsim: Chainsim, runs: list[str]) -> None:
    shutil.rmtree(Path(runs[1]) / "evidence")
    (Path(runs[1]) / "summary.json").unlink()
    done = chainsim("compare", runs[0], runs[1])
    assert done.returncode == 2
    assert "has no summary.json" in done.stderr


def test_compare_needs_bokeh_only_for_html(
    chainsim: Chainsim, runs: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(report, "find_spec", lambda name: None)
    assert chainsim("compare", runs[0], runs[1]).returncode == 0
    done = chainsim("compare", runs[0], runs[1], "-o", "x.html")
    assert done.returncode == 2
    assert "needs Bokeh" in done.stderr


def test_compare_starts_with_user_impact_and_changed_settings(
    chainsim: Chainsim, runs: list[str]
) -> None:
    labels = ("--label", "calm", "--label", "shaky")
    summary = Path(runs[2]) / "summary.json"
    changed = json.loads(summary.read_text())
    changed["figures"]["longest_wait"] = 7_000_000
    summary.write_text(json.dumps(changed))
    done = chainsim("compare", runs[0], runs[2], *labels, COLUMNS="200")
    assert re.match(
        r"small\nNothing failed or was late in either run\.\n"
        r"Changed: the network jitter from 0\.1 to 0\.3\.\n"
        r"calm: All settlements [^\n]*\nshaky: All settlements [^\n]*\n"
        r"calm: [\d.]+ ms was the longest that a user waited; "
        r"shaky: 7 s was the longest that a user waited\.\n",
        done.stdout,
    )
    assert chainsim("compare", runs[0], runs[1], *labels).stdout.startswith("equal: ")
    calm = json.loads((Path(runs[0]) / "summary.json").read_text())
    changed["figures"]["longest_wait"] = calm["figures"]["longest_wait"] + 50_000
    summary.write_text(json.dumps(changed))
    done = chainsim("compare", runs[0], runs[2])
    assert "was the longest that a user waited" not in done.stdout


def test_compare_html_draws_both_runs_in_each_chart(chainsim: Chainsim, runs: list[str]) -> None:
    labels = ("--label", "calm", "--label", "shaky <b>")
    asked = ("compare", runs[0], runs[2], *labels, "-o", "both.html")
    assert chainsim(*asked).returncode == 1
    html = Path("both.html").read_text("utf-8")
    final = json.loads((Path(runs[0]) / "summary.json").read_text())["transactions"]["final"]
    captions = re.findall("<figcaption>(.*?)</figcaption>", html)
    assert len(captions) == html.count('src="data:image/svg+xml') == 3
    caption = f"{final} of {final} transactions were answered"
    assert captions[0] == f"calm: {caption}; shaky &lt;b&gt;: {caption}."
    (Path(runs[2]) / "trace.jsonl.gz").unlink()
    assert chainsim(*asked).returncode == 1
    html = Path("both.html").read_text("utf-8")
    assert "<figcaption>" not in html
    assert "There are no charts: " in html


@pytest.mark.parametrize(
    ("labels", "complaint"), [(["a"], "one --label per run"), (["a", "a"], "the same --label")]
)
def test_compare_rejects_missing_or_duplicate_labels(
    chainsim: Chainsim, labels: list[str], complaint: str
) -> None:
    done = chainsim("compare", "x", "y", *(word for name in labels for word in ("--label", name)))
    assert done.returncode == 2
    assert complaint in done.stderr


def test_compare_gives_a_row_to_each_differing_field_of_an_obligation(
    chainsim: Chainsim, runs: list[str]
) -> None:
    def total(reference: str, amount: int) -> dict[str, object]:
        fixed = {"kind": "coupon", "series": "PIB-5Y", "outcome": "on-time", "currency": "PKR"}
        more = {"count": 1, "due_date": None, "late_minutes": 0}
        return {**fixed, **more, "reference": reference, "amount": amount}

    lists = ([total("1", 500), total("2", 600)], [total("2", 700), total("1", 500)])
    for run, totals in zip(runs, lists, strict=False):
        file = Path(run) / "summary.json"
        summary = json.loads(file.read_text())
        summary["settlement"]["obligations"]["totals"] = totals
        file.write_text(json.dumps(summary))
    shown = chainsim("compare", runs[0], runs[1], COLUMNS="80").stdout
    *_, heading, row, last = shown.splitlines()
    assert heading == "settlement: obligations.totals[coupon PIB-5Y 2]"
    assert row.split() == ["≠", "amount", "6.00", "PKR", "7.00", "PKR"]
    assert last.startswith("1 of ")


def changed_market(*overrides: dict[str, object]) -> tuple[str, ...]:
    """Runs the market with each of two settings, and returns the command that compares them."""
    runs = (
        api.run(MARKET, {"expect.beside": "undisturbed", **own}, out="runs") for own in overrides
    )
    return ("compare", *(str(run.folder) for run in runs), "--label", "A", "--label", "B")


def test_a_shorter_halt_helps_although_the_same_value_is_late(chainsim: Chainsim) -> None:
    halts = ({"faults[0].node": "city:north", "faults[0].for": length} for length in ("5h", "3h"))
    command = changed_market(*halts)
    words = " ".join(chainsim(*command).stdout.split())
    assert "The change helped. The mean delay in EUR fell from " in words
    assert "≠ USD mean delay 3 h 50 min 1 h 50 min" in words
    assert "shortened the halt at 2027-03-11 14:00 from 5 h to 3 h." in words
    assert "Without faults, both settings have nothing unsettled or late." in words
    effect = json.loads(chainsim(*command, "--json").stdout)["effect"]
    assert effect["judgement"]["verdict"] == "helps"
    assert {shift["figure"] for shift in effect["judgement"]["improved"]} == {"mean_delay"}


def test_a_run_without_faults_is_the_baseline_of_the_same_run_with_one(chainsim: Chainsim) -> None:
    changes = {"faults": []}, {"expect.changed_by_hand": True}
    runs = (api.run(MARKET, own, out="runs") for own in changes)
    words = " ".join(chainsim("compare", *(str(run.folder) for run in runs)).stdout.split())
    assert "Added: fault 1" in words
    assert "Changed:" not in words
    assert "Without faults, both settings have" in words


def test_less_cash_is_worse_although_the_outage_then_adds_less(chainsim: Chainsim) -> None:
    command = changed_market({}, {"genesis.accounts[0].balance[0]": "500.00 EUR"})
    words = " ".join(chainsim(*command).stdout.split())
    assert "The change made it worse." in words
    assert "Without faults, B has 6,500.00 EUR unsettled" in words


def test_an_added_fault_fits_one_screen_that_names_what_failed(chainsim: Chainsim) -> None:
    changes = [], ["--fault=crash nodes=v2,v3 at=1s for=5s", "--limit=longest outage < 1s"]
    scenarios = (load("quick", ["consensus.signatures=fast", *own]) for own in changes)
    folders = [run_recorded(each, Path("runs"), "milestones").run_dir for each in scenarios]
    lines = chainsim("compare", *folders, COLUMNS="80").stdout.splitlines()
    assert len(lines) < 24
    rows = [line.split() for line in lines if line.startswith("≠")]
    assert rows[0] == ["≠", "not", "met", "none", "longest", "outage"]
    assert ["≠", "time", "down"] in [row[:3] for row in rows]
