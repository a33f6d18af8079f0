"""The HTML report matches the summary and is self-contained."""

import base64
import gzip
import json
import re
from hashlib import sha256
from pathlib import Path
from typing import Any

import msgspec
import pytest

from chainsim.report.pages.tables import REDUNDANT_FIGURES
from chainsim.report.replay.messages import BUDGET, MessageLog
from chainsim.report.replay.observed import Observed, observe
from chainsim.report.wording.summary.overview import overview_of
from chainsim.trace.records import MessageMoved
from consensus.messages import Commit
from scenarios.loader import load_text, resolved_toml
from scenarios.tables.metrics import METRICS, Metric
from tests.unit.report.conftest import recorded, scenario_text
from tests.unit.report.reader import Reader

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def reader(html: str) -> Reader:
    return Reader(html)


def at(summary: Any, path: str) -> Any:
    """Looks up a dotted path, such as ``nodes.0.height``, in the summary."""
    for name in path.split("."):
        summary = summary[int(name)] if isinstance(summary, list) else summary[name]
    return summary


def test_every_number_on_the_page_equals_its_summary_value(reader: Reader, summary: Any) -> None:
    for path, found in reader.numbers.items():
        for value, _ in found:
            assert value == str(at(summary, path)), path
    for path in ("height", "finality_us.p99", "messages.dropped", "view_changes", "digest"):
        assert path in reader.numbers
    for name in ("throughput_per_hour", "finality_us.p99", "final", "view_changes"):
        for run in ("disturbed", "undisturbed"):
            assert f"beside.{run}.{name}" in reader.numbers
    by_type = {f"messages.by_type.{kind}" for kind in summary["messages"]["by_type"]}
    assert by_type <= reader.numbers.keys()


def test_the_page_shows_each_declared_figure_under_its_labels(
    reader: Reader, observed: Observed
) -> None:
    for figure in observed.summary.shown("is_listed"):
        is_shown = f"{figure.metric.label}{figure}" in reader.ids["verdict"]
        assert is_shown == (figure.name not in REDUNDANT_FIGURES)
    wait = observed.summary.measured["longest_wait"]
    assert f"{wait.metric.plain}{wait}" in reader.ids["answer"]
    assert reader.numbers["figures.longest_wait"]
    assert len(reader.numbers["settlement.market.availability_ppm"]) == 1
    assert "_ppm" not in reader.ids["ledger"]


@pytest.mark.usefixtures("no_figures")
def test_a_new_figure_needs_only_its_declaration(
    observed: Observed, monkeypatch: pytest.MonkeyPatch
) -> None:
    from chainsim.report.pages.page import page

    monkeypatch.setitem(METRICS, "nap", Metric("duration", "", label="nap"))
    summary = msgspec.structs.replace(observed.summary, figures={"nap": 10**6}, at_least=("nap",))
    numbers = Reader(page(msgspec.structs.replace(observed, summary=summary))).numbers
    assert numbers["figures.nap"] == [("1000000", "at least 1 s")]
    assert "figures.longest_wait" not in numbers


def test_the_page_shows_counts_without_rounding(reader: Reader, summary: Any) -> None:
    ((_, text),) = reader.numbers["messages.sent"]
    assert text.replace(",", "") == str(summary["messages"]["sent"])


def test_the_page_shows_the_verdict_of_every_check_and_expectation(
    reader: Reader, summary: Any
) -> None:
    checks = {name: mark != "✗ FAILS" for mark, name, *_ in reader.rows["checks"]}
    assert checks == {line["name"]: line["ok"] for line in summary["checks"]}
    marks = {text.partition(":")[0]: mark == "✓" for mark, text in reader.rows["expectations"]}
    assert marks == {line["name"]: line["ok"] for line in summary["expectations"]}
    assert "✗ an expectation fails: " in reader.ids["answer"]


def test_the_page_opens_with_the_terminals_summary(reader: Reader, observed: Observed) -> None:
    overview = overview_of(observed.summary, observed.scenario)
    assert overview.opening.startswith("The run misses 1 expectation: min_height. A steady user")
    assert overview.opening in reader.ids["answer"]
    assert "validator (leader) down, 1 s to 3 s" in reader.ids["lanes"]
    parts = {
        "failed-steps": overview.steps,
        "figures": overview.figures,
        "details": overview.details,
    }
    for id_, rows in parts.items():
        assert reader.rows[id_] == [[row.label, row.text] for row in rows]
    for term in ("digest", observed.summary.digest[:8]):
        assert term not in reader.ids["answer"]
    assert "transactions.final" in reader.numbers


def test_the_diagram_opens_at_the_first_fault_and_not_at_a_view_change(observed: Observed) -> None:
    spacetime = pytest.importorskip(
        "chainsim.report.pages.spacetime", reason="Bokeh draws the report"
    )
    start, end = spacetime.draw_spacetime_diagram(observed).window
    assert 0.45 < start < observed.summary.faults[0].from_us / 1e6 < end


def test_the_embedded_scenario_loads_as_the_one_that_ran(
    reader: Reader, observed: Observed
) -> None:
    shown = reader.ids["scenario-text"]
    assert resolved_toml(load_text(shown)) == resolved_toml(observed.scenario)
    assert reader.ids["command"] == "chainsim run ./small.toml"


def test_evidence_is_shown_with_its_proof(html: str, folder: Path, summary: Any) -> None:
    assert summary["misbehaviour"]
    for line in summary["misbehaviour"]:
        assert f'data-culprit="{line["node"]}" data-kind="{line["kind"]}"' in html
        signature = re.search(
            r'"signature": "([^"]{20,})"', (folder / line["evidence"]).read_text()
        )
        assert signature is not None
        assert signature[1] in html


def test_the_page_loads_no_external_resource(reader: Reader, html: str) -> None:
    assert "default-src 'none'" in html
    assert [link for link in reader.links if not link.startswith(("#", "data:"))] == []
    assert not re.search(r"@import|url\((?!\s*[\"']?data:)", html.split("<script", 1)[0])


def test_html_in_a_scenario_title_is_escaped(html: str) -> None:
    assert "<script>alert(1)" not in html
    assert "&lt;script&gt;alert(1)" in html


def test_every_figure_has_an_accessible_label(reader: Reader) -> None:
    assert reader.unlabelled == []
    for name in ("waits", "diagram", "heights", "finality", "throughput", "traffic", "cpu"):
        assert f"figure-{name}" in reader.ids


def test_the_page_of_a_small_run_is_below_2500_kb(html: str) -> None:
    assert len(html.encode()) < 2_500_000


def test_a_report_page_with_the_maximum_number_of_messages_stays_below_5_mb(
    observed: Observed,
) -> None:
    """Uses the maximum number of messages, all distinct and incompressible."""
    from chainsim.report.pages.page import page

    log = MessageLog()
    for number in range(BUDGET):
        noise = sha256(b"%d" % number).digest()
        vote = Commit(b"chain", 0, "v1", number, number, noise, noise * 2)
        log.on_message(
            MessageMoved(number, "v1", "sent", "commit", "v2", 0, 1, 300, "", number + 1, vote)
        )
    html = page(msgspec.structs.replace(observed, messages=log))
    assert len(html.encode()) < 5_000_000
    assert f"All {BUDGET:,} messages are drawn." in html


@pytest.mark.usefixtures("no_figures")
def test_message_contents_over_the_size_limit_are_omitted_with_a_note(
    observed: Observed, monkeypatch: pytest.MonkeyPatch
) -> None:
    from chainsim.report.pages import page as pages

    monkeypatch.setattr(pages, "CONTENTS_BYTES", 20_000)
    html = pages.page(observed)
    found = re.search(r"The fields of the first ([\d,]+) of ([\d,]+) messages are included", html)
    assert found is not None
    packed = Reader(html).ids["message-contents"]
    assert len(packed) <= 20_000
    contents = json.loads(gzip.decompress(base64.b64decode(packed)))
    kept = [one for one in contents if one["content"] != "left out"]
    assert f"{len(kept):,}" == found[1]
    assert f"{len(contents):,}" == found[2]
    assert all(one["bytes"] for one in contents)


@pytest.mark.usefixtures("no_figures")
def test_a_qbft_page_uses_qbft_terms(tmp_path: Path) -> None:
    pages = pytest.importorskip("chainsim.report.pages.page", reason="Bokeh draws the report")
    settings = ("consensus.protocol=qbft", "title=Nobody leads for long", "expect.min_height=1")
    scenario = load_text(scenario_text(), overrides=settings)
    text = Reader(pages.page(observe(scenario, recorded(tmp_path, scenario)))).ids
    assert "Rounds and heights over time" in text["views"]
    assert "enters round 1" in text["events"]
    pbft = re.compile(r"(?<![\w-])(views?|primary)(?![\w-])", re.IGNORECASE)  # not in names
    for section in ("answer", "verdict", "space-time", "events", "views", "finality", "checks"):
        assert not pbft.search(text[section]), section
