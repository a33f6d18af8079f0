"""Renders a run's figures and tables as one self-contained HTML file, for ``chainsim report``.

``page`` fills the template ``assets/page.html``, and ``comparison`` renders the page of ``chainsim
compare``. The data normally comes from a replay of the run. If there is no complete replay,
``observed.recording`` is set and the data comes from the stored trace, so some charts are missing.

The page makes no network requests: BokehJS is inlined, and a content security policy forbids the
rest.

The sections under "For engineers" are folded away on screen, but appear in a printout. Colour is
never the only cue. Text and tables work without JavaScript, except in the *explorer*, the page's
built-in browser for blocks and transactions.
"""

import gzip
from base64 import b64encode
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import partial
from itertools import groupby
from operator import attrgetter
from typing import Any, Final

import msgspec
from bokeh.document import Document
from bokeh.resources import Resources
from markupsafe import Markup

from chainsim._version import __version__
from chainsim.report.comparison import differences
from chainsim.report.comparison.differences import Comparison
from chainsim.report.drawing.curve import curve_figure
from chainsim.report.drawing.style import DASHES, STATES, Strokes
from chainsim.report.drawing.templates import asset, environment, report_style
from chainsim.report.pages import charts, ledger, load_charts, spacetime, tables
from chainsim.report.pages.backdrop import lanes_of
from chainsim.report.pages.cap_chart import plot_cap_use
from chainsim.report.pages.contract_charts import plot_contract_figures
from chainsim.report.pages.explorer import Explorer, explorer_of
from chainsim.report.pages.money import money_table
from chainsim.report.pages.trade_charts import plot_trades
from chainsim.report.replay.observed import Observed
from chainsim.report.wording.names import Names
from chainsim.report.wording.outcome.alarms import holdings
from chainsim.report.wording.outcome.plain_words import ASSUMED
from chainsim.report.wording.settlements import money as money_wording
from chainsim.report.wording.settlements.parties import party_tables
from chainsim.report.wording.story.facts import Story
from chainsim.report.wording.summary import money_tables, network_tables
from chainsim.report.wording.summary.check_tables import check_table, expectation_table
from chainsim.report.wording.summary.halt_lanes import halt_lanes
from chainsim.report.wording.summary.lanes import Lane, Timeline, timeline_of
from chainsim.report.wording.summary.overview import overview_of
from chainsim.report.wording.summary.stage_table import stage_tables
from chainsim.results.figures.measures import REASONS
from chainsim.results.storage.run_folder import SCENARIO
from chainsim.results.values.outcome import Tone
from chainsim.results.values.service.periods import LABELS, Service, State
from chainsim.results.values.summary import RunSummary
from chainsim.results.wording.branches import scope
from chainsim.support.exit_codes import Refused
from chainsim.support.text.foreign import sanitise_json
from chainsim.support.text.names import node_display_name
from chainsim.support.text.prose import sentences
from chainsim.support.text.quantities import grouped, seconds
from chainsim.users_protocols.external import hash_seed
from chainsim.users_protocols.external.commands import exec_flag
from scenarios import loader

COMPONENTS: Final = ("bokeh", "bokeh-gl")
"""The BokehJS bundles in use; the others make up three quarters of its size."""

EVIDENCE_BYTES: Final = 20_000
"""Limit on the text shown of one evidence file."""

MAX_PROOFS: Final = 15
"""Limit on the evidence files whose content is shown."""

CONTENTS_BYTES: Final = 1_200_000
"""Limit on the compressed size of all message contents."""

SCENARIO_BYTES: Final = 300_000
"""Limit on the scenario text shown."""

STRIP_CELLS: Final = 600
"""The resolution of the service timeline; each cell shows its worst state."""

MAX_LANES: Final = 12
"""Limit on the faults, and on the halted series, that have a *lane*: a bar that shows when."""
LANE_CELLS: Final = 200
"""The resolution of a lane."""

MAX_ROWS: Final = 200
"""Limit on the rows of a list of settlements, parties or periods."""

PRINTED_HOLDERS: Final = 20
"""Limit on the holders of each token in a printout."""

MAX_DAYS: Final = 5_000
"""Limit on the days that get dates on a chart's axis, if a simulated day is under 24 hours."""

TONES: Final[dict[Tone, tuple[str, str]]] = {
    "good": ("✓", "holds"),
    "warning": ("!", "needs attention"),
    "bad": ("✗", "FAILS"),
}
"""The symbol for each kind of outcome of a run, and its words in the page's title."""


def page(observed: Observed) -> str:
    """Renders a run's HTML report."""
    summary = observed.summary
    recording = observed.recording
    scenario = loader.resolved_toml(observed.scenario)
    if recording is not None:  # show the stored text, without the defaults that this version adds
        scenario = (observed.folder / SCENARIO).read_text(encoding="utf-8")
    has_timeline = recording is None or recording.records > 0
    diagram = spacetime.draw_spacetime_diagram(observed)
    measures = (
        ledger.read_ledger_measures(observed.folder, observed.scenario, summary) or ledger.EMPTY
    )
    # Each chart of a series has its own place, so that a printed page can end between two.
    series = {
        "contracts": plot_contract_figures(summary),
        "stages": load_charts.stages(observed),
        "trades": plot_trades(measures.trades, summary),
    }
    figures = {
        "cap": plot_cap_use(measures.cap_use, measures.market_value) if measures.cap_use else None,
        "waits": charts.waits(observed) if has_timeline else None,
        "diagram": diagram.model,
        "heights": charts.heights(observed) if has_timeline else None,
        "finality": charts.plot_finality(observed),
        "throughput": charts.throughput(observed) if has_timeline else None,
        "traffic": load_charts.traffic(observed),
        "cpu": load_charts.cpu(observed) if recording is None else None,
    }
    drawn = {name: figure for name, figure in figures.items() if figure is not None}
    for name, plots in series.items():
        drawn |= {f"{name}-{number}": plot for number, plot in enumerate(plots)}
    document, places = _serialise_figures(drawn)
    contents, omissions = _packed_message_contents(observed)
    overview = overview_of(summary, observed.scenario, observed.names)
    halts = halt_lanes(summary)[:MAX_LANES]
    timeline = timeline_of(summary, overview.story.recovery, observed.scenario, halts)
    explorer = _explorer(observed)
    moments, left_out = tables.notable_event_rows(observed)
    return (
        environment()
        .get_template("page.html")
        .render(
            summary=summary,
            clock=summary.clock,
            names=observed.names,
            tone=overview.story.outcome.tone,
            tones=TONES,
            overview=overview,
            integrity=sentences(_integrity_clauses(summary, overview.story, observed.names)),
            timeline=timeline,
            lanes=_lanes(summary, timeline),
            objectives=money_tables.objective_table(summary, overview.story.recovery),
            parties=list(party_tables(summary.money, observed.names)),
            business_events=money_tables.event_table(summary, observed.names),
            money_tables=money_tables,
            network_tables=network_tables,
            stage_tables=list(stage_tables(summary)),
            max_rows=MAX_ROWS,
            scope=scope,
            assumed=ASSUMED[summary.world],
            money=summary.money,
            curve_figure=curve_figure,
            money_table=money_table(summary, observed.names),
            amount=partial(money_wording.money, summary.money),
            meanings=tables.key_figures(summary),
            headline=tables.figures(summary),
            market=tables.market(summary),
            stages={name: seconds(us) for name, us in summary.finality_stages_us.items()},
            checks=check_table(summary),
            expectations=expectation_table(summary),
            strip=_availability_segments(summary.service.measured),
            states=LABELS,
            colours=STATES,
            shown_node=node_display_name,
            moments=moments,
            moments_left_out=left_out,
            protocol=observed.protocol,
            say=observed.protocol.say,
            types=diagram.types,
            strokes=Strokes(observed.protocol),
            dashes=DASHES,
            nodes=observed.nodes,
            validators=observed.validators,
            recording=recording,
            is_stored=observed.is_stored,
            messages=bool(observed.messages.flights),
            sized=recording is None or recording.traced,
            version=__version__,
            dotted=recording is not None and bool(recording.marks()),
            thinning=" ".join((_diagram_note(observed), *omissions)),
            traffic=tables.traffic(observed),
            settlement=tables.settlement(summary),
            grouped=grouped,
            figure_names=tables.bid_column_headings,
            ledger=measures,
            explorer=explorer,
            explorer_pages=_gzip_base64_json(explorer.pages) if explorer else "",
            holders=explorer.holder_tables(PRINTED_HOLDERS) if explorer else (),
            contracts=explorer.contract_tables() if explorer else {},
            evidence=_evidence(observed),
            scenario=scenario[:SCENARIO_BYTES],
            scenario_cut=len(scenario) > SCENARIO_BYTES,
            command=reproduction_command(observed),
            figures=drawn.keys(),
            series=series,
            seconds=seconds,
            wait_reasons=REASONS,
            sentences=sentences,
            bokeh=Markup("\n").join(Markup(code) for code in _bokeh_scripts()),
            document=script_safe_json(document),
            data=script_safe_json(_data(observed, places, diagram.window)),
            contents=contents,
            style=report_style(),
            script=Markup("".join(map(asset, ("explorer.js", "layout.js", "page.js")))),
        )
    )


def _integrity_clauses(summary: RunSummary, story: Story, names: Names) -> Iterator[str]:
    """Yields clauses on which validators provably cheated, and on whether the money is safe.
    Each is omitted if the page's first sentences or its section on a fork already cover it."""
    if summary.culprits and not summary.fork:
        yield f"signed messages prove that {names.of(summary.culprits)} cheated"
    if summary.has_assets and not story.is_in_doubt:
        yield holdings(summary)


def _explorer(observed: Observed) -> Explorer | None:
    """Returns the run's explorer; None if its folder has no readable chain."""
    try:
        return explorer_of(observed.folder, observed.summary, observed.scenario)
    except Refused:
        return None


def _availability_segments(service: Service) -> list[tuple[State | None, int]]:
    """The report's availability bar, as segments of (service state, width in cells)."""
    states = service.worst_states(STRIP_CELLS, service.length_us)
    return [(state, len([*cells])) for state, cells in groupby(states)]


def _lanes(
    summary: RunSummary, timeline: Timeline | None
) -> list[tuple[Lane, list[tuple[str, int]]]]:
    """Returns each bar of the fault timeline, with its segments of (state, width in cells)."""
    if timeline is None:
        return []
    lanes = []
    for lane in timeline.lanes(MAX_LANES, LANE_CELLS):
        states = timeline.states(summary, lane, LANE_CELLS)
        lanes.append((lane, [(state, len([*cells])) for state, cells in groupby(states)]))
    return lanes


def _day_starts(summary: RunSummary) -> list[tuple[float, str]]:
    """The start in seconds and the date of each day on the time axis, up to one past the end."""
    clock, end_us = summary.clock, summary.virtual_time_us
    if not clock.first or not (clock.is_real or end_us < MAX_DAYS * clock.day_us):
        return []
    days = clock.timetable
    until_us = max(end_us, days.openings_us[-1]) + 2 * clock.day_us
    return [(start_us / 1e6, day.isoformat()) for day, start_us, _ in days.dates(0, until_us)]


def _diagram_note(observed: Observed) -> str:
    """A note that says which messages the diagram shows."""
    recording = observed.recording
    if recording is None or recording.traced:
        return observed.messages.thinning
    words = "The recording has no messages: a dot marks what a node signed."
    if observed.messages.flights:
        until = observed.summary.clock.at(recording.diverges_us)
        ends = "stops" if recording.is_abridged else "diverges from the recording"
        words += f" Lines are messages up to {until}, where the replay {ends}."
    return words


def comparison(
    compared: Comparison,
    folders: Sequence[str],
    charts: Sequence[tuple[str, str]] = (),
    missing: str = "",
) -> str:
    """Renders the page of ``chainsim compare``. ``folders`` name the runs' folders. ``charts`` are
    (caption, SVG) pairs; ``missing`` is the reason if there are none."""
    return (
        environment()
        .get_template("comparison.html")
        .render(
            compared=compared,
            runs=[
                name if name == folder else f"{name} ({folder})"
                for name, folder in zip(compared.runs, folders, strict=True)
            ],
            sections=[
                (name, [*rows]) for name, rows in groupby(compared.rows, attrgetter("section"))
            ],
            charts=[(sentence, b64encode(drawn.encode()).decode()) for sentence, drawn in charts],
            missing=missing,
            verdict=differences.verdict(compared),
            style=report_style(),
        )
    )


def script_safe_json(value: Any) -> Markup:
    """Encodes JSON for a ``<script>`` element, escaping "<" so that it can't close the element."""
    # Bokeh passes NumPy's scalars on, since they are subclasses of float.
    text = sanitise_json(msgspec.json.encode(value, enc_hook=float).decode())
    return Markup(text.replace("<", "\\u003c"))


def _serialise_figures(figures: dict[str, Any]) -> tuple[Any, dict[str, str]]:
    """Serialises the figures for BokehJS; also returns a map of figure id -> HTML element id."""
    document = Document()
    with document.models.freeze():  # otherwise each new root makes Bokeh search all earlier ones
        for figure in figures.values():
            document.add_root(figure)
    places = {figure.id: f"figure-{name}" for name, figure in figures.items()}
    return document.to_json(deferred=False), places


def _bokeh_scripts() -> list[str]:
    """Returns the source of the BokehJS bundles, escaped for ``<script>`` elements."""
    resources = Resources(mode="inline", components=list(COMPONENTS), log_level="warn")
    return [script.replace("</script", "<\\/script") for script in resources.js_raw]


def _data(observed: Observed, places: dict[str, str], window: tuple[float, float]) -> Any:
    """Returns the data that ``page.js`` needs for filtering and inspecting messages.

    A *flight* is one message on its way to one receiver. Flights are grouped by the name of the
    Bokeh renderer that draws them, such as ``lost/commit``, and identified by their position in
    that group.
    """
    nodes = {node: number for number, node in enumerate(observed.nodes)}
    flights: dict[str, list[Any]] = {}
    for flight in observed.messages.flights.values():
        name = f"{'lost' if flight.lost else 'messages'}/{flight.type}"
        flights.setdefault(name, []).append(flight)
    lost = {name: row for name, row in flights.items() if name.startswith("lost/")}
    causes = sorted({flight.lost for flight in observed.messages.flights.values() if flight.lost})
    return {
        "places": places,
        "words": {word: observed.protocol.say(word) for word in ("view", "sequence")},
        "window": window,
        "blocks": spacetime.block_windows(observed),
        "signed": [] if observed.recording is None else list(observed.recording.marks()),
        "span": observed.summary.virtual_time_us / 1e6,
        "days": _day_starts(observed.summary),
        "real": observed.summary.clock.is_real,
        "nodes": [*map(node_display_name, nodes)],
        "lanes": list(lanes_of(observed).values()),
        "causes": causes,
        "lost": {name: [causes.index(f.lost) for f in row] for name, row in lost.items()},
        "receivers": {name: [nodes[f.receiver] for f in row] for name, row in lost.items()},
        "underway": {
            name: [number for number, flight in enumerate(row) if flight.ended_us < 0]
            for name, row in flights.items()
        },
        "copies": {
            name: {
                str(number): [at_us / 1e6 for at_us in flight.copies]
                for number, flight in enumerate(row)
                if flight.copies
            }
            for name, row in flights.items()
        },
    }


def _packed_message_contents(observed: Observed) -> tuple[str, list[str]]:
    """Returns the compressed message contents, and a note if some exceeded the size limit."""
    contents = observed.messages.contents
    count = len(contents)
    packed = _gzip_base64_json(contents)
    while len(packed) > CONTENTS_BYTES:
        # Drop the fields of the later messages. Aim 10 % below the limit, to need few attempts.
        count = count * CONTENTS_BYTES // len(packed) * 9 // 10
        bare = [{**content, "content": "left out"} for content in contents[count:]]
        packed = _gzip_base64_json([*contents[:count], *bare])
    if count == len(contents):
        return packed, []
    return packed, [
        f"The fields of the first {count:,} of {len(contents):,} messages are included."
    ]


def _gzip_base64_json(value: Any) -> str:
    """Encodes a value as gzipped JSON in base64, which the browser unpacks on demand."""
    text = sanitise_json(msgspec.json.encode(value).decode())
    return b64encode(gzip.compress(text.encode(), 9, mtime=0)).decode()


def _evidence(observed: Observed) -> list[dict[str, str]]:
    """Each proof of misbehaviour for the page: validator, kind, file name and file content."""
    proofs, fork = [], observed.summary.fork
    for number, line in enumerate((*(fork.proofs if fork else ()), *observed.summary.misbehaviour)):
        text = ""
        if line.evidence and number < MAX_PROOFS:
            with suppress(OSError, UnicodeDecodeError):
                text = (observed.folder / line.evidence).read_text(encoding="utf-8")
        if len(text) > EVIDENCE_BYTES:
            text = f"{text[:EVIDENCE_BYTES]}\n… (the file {line.evidence} is complete)"
        proofs.append({"node": line.node, "kind": line.kind, "file": line.evidence, "text": text})
    return proofs


def reproduction_command(observed: Observed) -> str:
    """The command line that reproduces the run."""
    scenario = observed.scenario
    if scenario.name in loader.shipped():
        same = loader.load(scenario.name, seed=scenario.seed)
        if loader.resolved_toml(same) == loader.resolved_toml(scenario):
            return f"chainsim run {scenario.name} --seed {scenario.seed}"
    protocol = scenario.consensus.protocol
    return f"{hash_seed.prefix(protocol)}chainsim run ./{scenario.name}.toml{exec_flag(protocol)}"
