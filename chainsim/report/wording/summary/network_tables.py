"""Builds the tables on the network for the long forms of a run's summary, in terminal and HTML.

They show the nodes, the faults, the service, the light observers (``watchers``, which verify proofs
and keep no ledger), and a comparison with the same run without faults. A heading that begins with
">" marks a column of numbers. A ``Cell`` may also have the path of its number in ``summary.json``.
"""

from collections.abc import Callable, Sequence
from typing import Any, Literal

from chainsim.report.wording.network.fork import side
from chainsim.report.wording.summary.table import Cell, Table, left_out
from chainsim.results.values.service.periods import LABELS
from chainsim.results.values.summary import NodeLine, RunSummary
from chainsim.support.text.names import node_display_name
from chainsim.support.text.prose import first_few, join_with_and
from chainsim.support.text.quantities import format_rate, long_duration, percent, plural, seconds
from consensus.declaring.lookup import known
from scenarios.tables.metrics import METRICS


def node_table(summary: RunSummary, group: Literal["nodes", "observers"]) -> Table:
    """The height, view and state in which the validators, or the full observers, ended."""
    places = ("role", "city") if summary.shows_places else ()
    nodes: Sequence[NodeLine] = getattr(summary, group)
    rows = []
    for index, node in enumerate(nodes):
        row: list[Cell | str] = [node.id, node.name, *(getattr(node, name) for name in places)]
        for name, value in (("height", node.height), ("view", node.view)):
            is_known = node.up or node.standing
            row.append(Cell(str(value), "", f"{group}.{index}.{name}", value) if is_known else "")
        rows.append([*row, _state(summary, node)])
    # ``say`` translates PBFT's terms, such as "view", into those of the run's protocol.
    columns = ("node", "name", *places, ">height", known(summary.protocol).say(">view"), "state")
    title = "Validators" if group == "nodes" else "Observers"
    return Table(title, columns, rows, page_only=["name"])


def _state(summary: RunSummary, node: NodeLine) -> Cell:
    """Describes a node's state at the end of the run, such as "caught up, changing view"."""
    state, waits = _main_state(summary, node), summary.waits()
    text = state.text
    if summary.is_muted(node):
        text += "; stopped voting for good, so it counts as a failed validator"
    if node.up and not node.active and node in summary.nodes:
        text += known(summary.protocol).say(", changing view")
    if node.came_and_went:
        text += f", {node.came_and_went}"
    if node.id in waits:
        text += f"; waits for {waits[node.id]}"
    return Cell(text, state.style)


def _main_state(summary: RunSummary, node: NodeLine) -> Cell:
    """Returns the first state that applies. A fork and a missing trace come first, because heights
    then don't show whether a node has caught up."""
    if branch := side(summary, node):
        return Cell(f"✗ {branch}", "warning")
    if node.untraced:
        return Cell("○ unknown: no trace", "dim")
    if node.standing:  # a deployed node that is "stopped" or "not admitted"
        return Cell(f"○ {node.standing}", "dim")
    if not node.up:
        return Cell("✗ down", "bad")
    if node.id in summary.culprits:
        return Cell("✗ proven to have cheated", "bad")
    if lag := node.lag(summary.nodes):
        return Cell(f"✗ {lag} behind", "warning")
    if summary.ends_stalled:
        is_growing = summary.service.periods[-1].reason.kind == "empty-blocks"
        return Cell("✗ decides only empty blocks" if is_growing else "✗ stalled", "warning")
    if summary.is_muted(node):
        return Cell("✗ only follows the chain", "warning")
    return Cell("✓ caught up", "good")


def fault_table(summary: RunSummary) -> Table:
    """A row for each period of a fault, with what it did or why it did nothing."""
    rows = []
    for fault in summary.faults:
        nodes = fault.who + fault.at_standbys
        if fault.places:
            nodes += f": {', '.join(map(node_display_name, fault.nodes))}"
        lines = [nodes, fault.no_effect and f"did nothing: {fault.no_effect}"]
        lines += [*fault.what_each_did(summary.clock), fault.censorship, fault.note]
        kind = f"{fault.kind}: {fault.behaviour}" if fault.behaviour else fault.kind
        text = Cell("\n".join(filter(None, lines)), "warning" if fault.no_effect else "")
        touched = ", ".join(f"{what}: {count:,}" for what, count in fault.touched.items())
        rows.append((kind, text, *fault.period(summary.clock), touched))
    columns = ("fault", "nodes", ">from", ">until", "effects")
    times_us = [fault.from_us for fault in summary.faults]
    return Table("Injected faults", columns, rows, page_only=["effects"], times_us=times_us)


def outage_table(summary: RunSummary, limit: int) -> Table:
    """The ``limit`` longest periods without full service, in the order of their times."""
    service = summary.service.measured
    periods, shorter = service.longest_impaired(limit)
    texts = {period: str(period) for period in periods}
    texts |= {each.period: f"down {each}" for each in (service.recurring or ())[:limit]}
    periods = sorted(texts, key=lambda period: period.from_us)
    at = summary.clock.at
    rows = [(at(period.from_us), seconds(period.length_us), texts[period]) for period in periods]
    notes = [f"and {plural(shorter, 'shorter period')}"] if shorter else []
    if service.periods != summary.service.periods:
        notes.append("with the outages of a second run, in which a request was always waiting")
    note = "; ".join(notes)
    times_us = [period.from_us for period in periods]
    columns = (">from", ">for", "state and cause")
    return Table("Periods without full service", columns, rows, note, times_us=times_us)


def service_table(summary: RunSummary, limit: int) -> Table:
    """Shows the time that the network spent in each state of service, and the clients' own
    downtime. It is empty if the network and all clients were always up."""
    clients = summary.service.clients
    service, rows = summary.service.measured, list[tuple[str, str]]()
    if service.periods[1:] or service.outages() or service.unknown_us:
        totals = (f"{LABELS[state]} {seconds(us)}" for state, us in service.totals_us().items())
        total = seconds(service.counted_us(0, service.length_us))
        rows.append((f"of {total} open" if service.hours else f"of {total}", " · ".join(totals)))
    if clients:  # the longest absences come first
        rows.append(("clients", "\n".join(map(str, clients[:limit]))))
    return Table("Service", ("", ""), rows, left_out(len(clients) - limit))


def baseline_table(summary: RunSummary) -> Table:
    """The run's figures, those of the same run without faults, and their ratios."""
    rows: list[list[Cell | str]] = []
    if baseline := summary.beside:
        # A ``pace`` has one run's throughput and finality. "Disturbed" is the run with faults.
        paces = {"disturbed": baseline.disturbed, "undisturbed": baseline.undisturbed}

        def both(field: str, text: Callable[[Any], str]) -> list[Cell]:
            """Returns a cell with this field for each of the two runs."""
            values = {name: getattr(pace, field) for name, pace in paces.items()}
            return [Cell(text(v), "", f"beside.{name}.{field}", v) for name, v in values.items()]

        rates = both("throughput_per_hour", format_rate)
        rows.append(["throughput", *rates, summary.throughput_remark])
        for name in ("p50", "p99", "max"):
            disturbed_us, baseline_us = (getattr(pace.finality_us, name) for pace in paces.values())
            times = []
            for run, pace in paces.items():
                time_us = getattr(pace.finality_us, name)
                path = "" if time_us is None else f"beside.{run}.finality_us.{name}"
                times.append(Cell(pace.finality(name), "", path, time_us))
            rows.append(
                [METRICS[f"finality_{name}"].label, *times, percent(disturbed_us, baseline_us)]
            )
        finals = []
        for run, pace in paces.items():
            share = f"{pace.final:,} of {pace.offered or pace.submitted:,}"
            finals.append(Cell(share, "", f"beside.{run}.final", pace.final))
        rows.append(["final", *finals, ""])
        rows.append([known(summary.protocol).say("view changes"), *both("view_changes", str), ""])
    columns = ("", ">this run", ">no faults", ">")
    return Table("Compared with the same run without faults", columns, rows)


def watcher_table(summary: RunSummary) -> Table:
    """The proofs that each light observer verified, and how old the newest one is."""
    rows = []
    for watcher in summary.watchers:
        proofs = f"{plural(watcher.receipts, 'receipt')} and {plural(watcher.balances, 'balance')}"
        parts = [f"{proofs} proven up to height {watcher.height}"]
        if watcher.committee_changes:
            parts[0] += f" through {plural(watcher.committee_changes, 'committee change')}"
        if watcher.block_time_us is not None:
            # A proposer's clock may run ahead of the simulation's.
            age = long_duration(max(0, summary.virtual_time_us - watcher.block_time_us))
            parts.append(f"that block was {age} old at the end")
        troubles = []
        if watcher.outdated:
            troubles.append(f"out of date: {join_with_and(first_few(watcher.outdated))}")
        if watcher.skipped:
            troubles.append(f"{plural(watcher.skipped, 'block')} skipped")
        if watcher.liars:
            troubles.append(f"invalid answers from: {', '.join(watcher.liars)}")
        if watcher.stopped:
            troubles.append(f"✗ stopped: {watcher.stopped}")
        rows.append((watcher.id, Cell(" · ".join(parts + troubles), "warning" if troubles else "")))
    return Table("Light observers", ("", ""), rows)
