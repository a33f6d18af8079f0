"""Slide-sized charts of throughput and waiting times, for one run or several side by side.

Three charts show requests answered per second, the longest wait over time, and the share of
requests answered within a given wait. If money failed, was late or was delayed, a chart of it comes
first. Each has a one-sentence caption. Matplotlib draws them, so no browser is needed.
"""

import textwrap
from collections.abc import Callable, Iterator, Sequence
from itertools import accumulate, cycle
from pathlib import Path
from typing import Any, Final, NamedTuple

import msgspec
from matplotlib.figure import Figure

from chainsim.report.drawing import figure_files
from chainsim.report.drawing.figure_files import escape_for_matplotlib, own_settings
from chainsim.report.drawing.style import SERIES, time_unit
from chainsim.report.exports.money_slide import RunMoney, draw_money, has_setbacks, setbacks_phrase
from chainsim.report.replay.observed import read_summary, recorded_requests
from chainsim.report.wording.names import Names
from chainsim.report.wording.network.faults import drawn_faults, drawn_span
from chainsim.report.wording.outcome.plain_words import longest_wait
from chainsim.results.tables.requests.table import Requests
from chainsim.results.values.summary import RunSummary
from chainsim.support.text.moments import CLOCK_STEPS_S, Clock
from scenarios.values.units import SECOND_US

SIZE: Final = (10, 5.6)
"""Figure size in inches, 16:9."""
BINS: Final = 60
"""The number of equal time bins into which a run is divided."""
DASHES: Final = ("-", "--", "-.", ":")
MAX_SHADED: Final = 4
"""Limit on the faults shaded in a chart."""
MIN_WAIT_S: Final = 0.01
"""Lower end of the logarithmic time axis; shorter waits are drawn there."""
MAX_TICKS: Final = 7
LABEL_WIDTH: Final = 50
"""Characters in a line of a run's label; a wider legend would leave no room for the chart."""


class Run(NamedTuple):
    """A recorded run, with its label in charts."""

    label: str
    summary: RunSummary
    requests: Requests


def read_run(folder: Path, label: str) -> Run:
    """Reads a run folder. Raises ``NoSummary`` if it lacks a summary or a trace."""
    summary = read_summary(folder)
    return Run(label, summary, recorded_requests(folder, summary))


class Chart(msgspec.Struct, frozen=True):
    """A figure with its name and caption."""

    name: str
    sentence: str
    figure: Any


@own_settings()
def charts(runs: Sequence[Run]) -> list[Chart]:
    """Draws the presentation charts of the runs, with captions."""
    drawn = [_chart(name, runs) for name in CHARTS]
    if any(has_setbacks(run.summary) for run in runs):
        drawn.insert(0, _money_chart(runs))
    return drawn


def files_of(target: Path) -> list[Path]:
    """The files that ``write`` may make: a PDF itself, or else one image for each chart."""
    if target.suffix.lower() == ".pdf":
        return [target]
    return [_image_path(target, name) for name in ("money", *CHARTS)]


def _image_path(target: Path, chart_name: str) -> Path:
    return target.with_name(f"{target.stem}-{chart_name}{target.suffix}")


@own_settings()
def write(runs: Sequence[Run], target: Path) -> list[Path]:
    """Saves the charts as one PDF, or as one image file each; returns the paths."""
    drawn = charts(runs)
    for chart in drawn:
        chart.figure.suptitle(
            escape_for_matplotlib(chart.sentence), x=0.01, ha="left", fontsize=14, wrap=True
        )
    if target.suffix.lower() == ".pdf":
        figure_files.write_pdf([chart.figure for chart in drawn], target)
        return [target]
    paths = [_image_path(target, chart.name) for chart in drawn]
    for chart, path in zip(drawn, paths, strict=True):
        figure_files.write(chart.figure, path)
    return paths


def _chart(name: str, runs: Sequence[Run]) -> Chart:
    draw, caption = CHARTS[name]
    figure = Figure(figsize=SIZE, layout="constrained")
    axes = figure.subplots()
    draw(axes, runs)
    axes.set_ylim(bottom=0)
    axes.grid(alpha=0.3)
    axes.spines[["top", "right"]].set_visible(False)
    axes.legend(frameon=False, loc="upper left", bbox_to_anchor=(0, -0.12), ncols=2)
    return Chart(name, _sentence(runs, caption), figure)


def _money_chart(runs: Sequence[Run]) -> Chart:
    figure = Figure(figsize=SIZE, layout="constrained")
    draw_money(figure, [RunMoney(_legend_label(run), run.summary.money) for run in runs])
    return Chart("money", _sentence(runs, _money_caption), figure)


def _sentence(runs: Sequence[Run], caption: Callable[[RunSummary], str]) -> str:
    """Joins the captions of the runs; that of a single run needs no label."""
    if len(runs) > 1:
        return "; ".join(f"{run.label}: {caption(run.summary)}" for run in runs) + "."
    words = caption(runs[0].summary)
    return f"{words[0].upper()}{words[1:]}."


def _legend_label(run: Run) -> str:
    return escape_for_matplotlib(textwrap.fill(run.label, LABEL_WIDTH))


def _line_styles(runs: Sequence[Run], alone: str) -> Iterator[tuple[Run, dict[str, Any]]]:
    """Pairs each run with Matplotlib's options for its curve. Each curve is labelled with its run's
    name, or with the text ``alone`` if there is only one run."""
    for run, colour, dash in zip(runs, cycle(SERIES), cycle(DASHES)):
        label = _legend_label(run) if len(runs) > 1 else alone
        yield run, {"color": colour, "linestyle": dash, "linewidth": 2.2, "label": label}


def _set_up_time_axis(axes: Any, runs: Sequence[Run]) -> int:
    """Sets up the time axis and shades a single run's faults; returns the bin width in µs."""
    span_us = max(1, *(run.summary.virtual_time_us for run in runs))  # a run may take no time
    axes.set_xlim(0, span_us / SECOND_US)
    clock = max(runs, key=lambda run: run.summary.virtual_time_us).summary.clock
    if clock.first and all(run.summary.clock.date(span_us) == clock.date(span_us) for run in runs):
        # All runs have the same dates, so the axis can show dates and clock times.
        axes.xaxis.set_major_formatter(lambda at_s, _: _tick_label(clock, round(at_s * SECOND_US)))
        if clock.is_real:  # days last 24 hours, so put the ticks at round clock times
            least_s = span_us // (MAX_TICKS * SECOND_US) + 1
            days_s = -(-least_s // 86_400) * 86_400  # rounded up to whole days
            step_s = next((step for step in CLOCK_STEPS_S if step >= least_s), days_s)
            first_us = clock.timetable.time_on(clock.first) % (step_s * SECOND_US)
            ticks_us = range(first_us, span_us + 1, step_s * SECOND_US)
            axes.set_xticks([us / SECOND_US for us in ticks_us])
    else:
        axes.set_xlabel("seconds since the beginning")
    if len(runs) == 1:
        summary = runs[0].summary
        for number, fault in enumerate(drawn_faults(summary)[:MAX_SHADED]):
            from_us, until_us = drawn_span(fault, span_us)
            axes.axvspan(
                from_us / SECOND_US,
                until_us / SECOND_US,
                color=SERIES[(number + 1) % len(SERIES)],
                alpha=0.15,
                label=escape_for_matplotlib(Names(summary).fault(fault)),
            )
    return max(1, -(-span_us // BINS))


def _tick_label(clock: Clock, at_us: int) -> str:
    return f"{clock.time(at_us)}\n{clock.date(at_us)}"


def _step_points(bin_us: int, values: Sequence[float]) -> tuple[list[float], list[float]]:
    """The x and y coordinates of a step curve through binned values."""
    times = [number * bin_us / SECOND_US for number in range(len(values) + 1)]
    return times, [*values, values[-1]]


def _draw_rates(axes: Any, runs: Sequence[Run]) -> None:
    """Draws the answers per second and, for a single run, the requests per second."""
    bin_us = _set_up_time_axis(axes, runs)
    for run, style in _line_styles(runs, "answered"):
        requested, answered = [0.0] * BINS, [0.0] * BINS
        for row in run.requests.rows:
            requested[min(row.due_us // bin_us, BINS - 1)] += SECOND_US / bin_us
            if row.final_us is not None:
                answered[min(row.final_us // bin_us, BINS - 1)] += SECOND_US / bin_us
        axes.step(*_step_points(bin_us, answered), where="post", **style)
        if len(runs) == 1:
            axes.step(
                *_step_points(bin_us, requested),
                where="post",
                label="requested",
                color="0.4",
                ls=":",
            )
    axes.set_ylabel("transactions answered per second")


def _draw_waits(axes: Any, runs: Sequence[Run]) -> None:
    """Draws the longest wait among the requests that were due in each time bin."""
    bin_us = _set_up_time_axis(axes, runs)
    waits_us = (run.requests.wait_us(row) for run in runs for row in run.requests.rows)
    unit, unit_us = time_unit(max(waits_us, default=0))
    for run, style in _line_styles(runs, "longest wait"):
        longest = [0.0] * BINS
        for row in run.requests.rows:
            index = min(row.due_us // bin_us, BINS - 1)
            longest[index] = max(longest[index], run.requests.wait_us(row) / unit_us)
        axes.step(*_step_points(bin_us, longest), where="post", **style)
    axes.set_ylabel(f"longest wait, in {unit},\nof the requests made at this time")


def _draw_shares(axes: Any, runs: Sequence[Run]) -> None:
    """Draws the cumulative share of requests that were answered within each waiting time."""
    span_s = max(10.0, *(run.summary.virtual_time_us / SECOND_US for run in runs))
    for run, style in _line_styles(runs, "answered"):
        waits_us = run.requests.finalities_us
        shares = list(accumulate(100 / len(run.requests.business) for _ in waits_us))
        times = [max(us / SECOND_US, MIN_WAIT_S) for us in waits_us]
        corners = [0, *shares, *shares[-1:]]
        axes.step([MIN_WAIT_S, *times, span_s][: len(corners)], corners, where="post", **style)
    axes.set_xscale("log")
    axes.set_xlim(MIN_WAIT_S, span_s)
    axes.set_ylim(top=102)
    axes.xaxis.set_major_formatter("{x:g}")
    axes.xaxis.set_minor_formatter("")
    axes.set_xlabel("seconds since the user asked")
    axes.set_ylabel("% of transactions answered")


def _money_caption(summary: RunSummary) -> str:
    return setbacks_phrase(summary) or "no settlement failed, was late or was delayed"


def _rates_caption(summary: RunSummary) -> str:
    work = summary.transactions
    words = f"{work.final:,} of {max(work.offered, work.submitted):,} transactions were answered"
    # A slide may be shown alone, and a refusal or a late result is an answer too.
    return f"{words}, but {setbacks_phrase(summary)}" if has_setbacks(summary) else words


def _shares_caption(summary: RunSummary) -> str:
    median = summary.measured.get("finality_p50")
    return f"{median} {median.metric.plain}" if median else "no transaction was answered"


CHARTS: Final[
    dict[str, tuple[Callable[[Any, Sequence[Run]], None], Callable[[RunSummary], str]]]
] = {
    "answers": (_draw_rates, _rates_caption),
    "waits": (_draw_waits, longest_wait),
    "shares": (_draw_shares, _shares_caption),
}
"""(drawing function, caption function) by chart name."""
