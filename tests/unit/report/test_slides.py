"""Slide charts: their captions and their output files."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from chainsim.report.exports import slides
from chainsim.report.exports.slides import Run, read_run
from chainsim.results.values.summary import Finality
from chainsim.support.text.quantities import seconds

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def run(folder: Path) -> Run:
    return read_run(folder, "small")


def test_slide_captions_match_the_summary(run: Run) -> None:
    work, took = run.summary.transactions, run.summary.finality_us
    longest_us = max(map(run.requests.wait_us, run.requests.rows))
    assert (len(run.requests.rows), len(run.requests.finalities_us)) == (work.offered, work.final)
    assert longest_us == run.summary.figures["longest_wait"]
    money, answers, waits, shares = slides.charts([run])
    answered = f"{work.final} of {work.offered} transactions were answered"
    assert answers.sentence == f"{answered}, but {money.sentence}"
    assert waits.sentence == f"The longest that a user waited was {seconds(longest_us)}."
    assert shares.sentence == f"{seconds(took.p50)} was the median time to a final answer."
    labels = {text.get_text() for text in answers.figure.axes[0].get_legend().get_texts()}
    assert {"v0 was down", "v1 cheated", "answered", "requested"} <= labels


def test_slide_captions_account_for_unanswered_transactions(run: Run) -> None:
    bounds = replace(run.summary, at_least=("longest_wait", "finality_p50"))
    waits, shares = slides.charts([run._replace(summary=bounds)])[-2:]
    assert waits.sentence.startswith("The longest that a user waited was at least ")
    assert shares.sentence.startswith("At least ")
    idle = replace(run.summary, figures={}, finality_us=Finality())
    waits, shares = slides.charts([Run("", idle, replace(run.requests, rows=()))])[-2:]
    assert waits.sentence == "No waiting time was recorded."
    assert shares.sentence == "No transaction was answered."


def test_slides_are_saved_as_one_pdf_or_as_reproducible_images(run: Run, tmp_path: Path) -> None:
    assert slides.write([run], tmp_path / "a.pdf") == [tmp_path / "a.pdf"]
    assert (tmp_path / "a.pdf").read_bytes().count(b"/Type /Page ") == 4
    for kind, start in (("png", b"\x89PNG"), ("svg", b"<?xml")):
        found = slides.write([run], tmp_path / f"a.{kind}")
        assert [path.name for path in found] == [
            f"a-{name}.{kind}" for name in ("money", "answers", "waits", "shares")
        ]
        before = [path.read_bytes() for path in found]
        assert all(image.startswith(start) for image in before)
        slides.write([run], tmp_path / f"a.{kind}")
        assert [path.read_bytes() for path in found] == before


def test_labels_with_dollars_or_a_leading_underscore_are_drawn_as_typed(
    run: Run, tmp_path: Path
) -> None:
    labels = ("US$ desk (5% seat, US$ leg)", "_base")
    first, *_ = slides.write([run._replace(label=it) for it in labels], tmp_path / "a.svg")
    drawn = first.read_text("utf-8").replace("\\$", "$").replace("\u200b", "")
    assert all(f"<!-- {label} -->" in drawn for label in labels)


def test_long_labels_leave_the_chart_most_of_its_width(run: Run) -> None:
    runs = [run._replace(label=f"{'/long-folder' * 12}/{name}") for name in "ab"]
    for chart in slides.charts(runs)[:2]:
        chart.figure.draw_without_rendering()
        assert chart.figure.axes[0].get_position().width > 0.7
