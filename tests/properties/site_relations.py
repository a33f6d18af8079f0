"""Compares what a run says about parties and outages with what its trace shows.

A relation takes a ``Trial``, and yields one entry for each case to which it applies: an empty
string if it holds there, or else what is wrong. It compares typed values, and never sentences.
"""

import copy
import shlex
import tempfile
import warnings
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from functools import cached_property
from itertools import pairwise, product
from pathlib import Path

import chainsim
from chainsim.api.loading import load
from chainsim.dashboard.app import App
from chainsim.dashboard.model.market.standing import Standing
from chainsim.report.pages.outages import days_with_outages
from chainsim.report.replay.observed import observe
from chainsim.report.wording.outcome.recovery import interruptions, recovery_of
from chainsim.results.figures.formulas import measure
from chainsim.results.figures.money.loss_attribution import split_by_origin
from chainsim.results.judging.outcome import outcome_of
from chainsim.results.tables.run_tables import Tables
from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.tables.settlements.table import SettlementTable
from chainsim.results.values.money.obligations import BREACHES
from chainsim.results.values.service.periods import OUTAGE_STATES
from chainsim.results.values.spans import NEVER_US, Spans
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import summarise
from chainsim.runs.follow_ups.needs import for_scenario, for_summary
from chainsim.trace import records
from chainsim.trace.recorder import Recorder
from consensus.common.catch_up import SILENCE
from nodes.block import Block
from nodes.client_retries import SILENCE_SHARE, max_retry_us
from scenarios.loader import resolved_toml
from scenarios.support.rng import Stream
from scenarios.tables.metrics import OF_SERVICE
from scenarios.values.units import parse_duration
from tests.properties.browsing import browsing_cases
from tests.properties.cause_relations import causes_are_recorded
from tests.properties.proofs import proof_cases
from tests.properties.reserve_relations import halts_are_told, shortfalls_are_told
from tests.properties.settlement_markets import Table
from tests.properties.sites import BANKS, site_market
from tests.unit.dashboard.support import finish, in_view, live, screen, until

SECOND = 1_000_000
MINUTE = 60 * SECOND
REQUEST_FIGURES = ("longest_wait", "finality_p50", "finality_p99", "finality_max", "time_down")
"""The figures that the report can work out again from the requests of its replay."""


class Facts:
    """What happened in a run, read from its trace without any code of ``chainsim.results``."""

    def __init__(self, recorder: Recorder) -> None:
        self.sent_us: dict[tuple[str, int], int] = {}
        self.answered_us: dict[tuple[str, int], int] = {}
        self.own_nodes: dict[tuple[str, int], str] = {}
        """The entry node of each request that has its own."""
        self.answered_by: dict[tuple[str, int], object] = {}
        self.moves: list[records.Moved] = []
        self._stops: dict[str, list[list[int]]] = defaultdict(list)
        self._faults: dict[int, list[int]] = {}
        self.hit: dict[int, tuple[str, ...]] = {}
        """The nodes that each fault selected when it began."""
        for kind in (records.Submitted, records.Final, records.NodeChanged, records.FaultChanged):
            recorder.subscribe(kind, self._follow)
        recorder.subscribe(records.Moved, self.moves.append)
        self.blocks: dict[str, dict[int, Block]] = defaultdict(dict)
        self.executed_us: dict[int, int] = {}
        """When the block of each height was first executed."""
        recorder.subscribe(records.Executed, self._follow)
        self.dropped: list[records.Dropped] = []
        recorder.subscribe(records.Dropped, self.dropped.append)
        self.divergences: list[records.Reached] = []
        """The wrong blocks of validators, and their halts."""
        recorder.subscribe(records.Reached, self.divergences.append, ("diverged", "halted"))

    def _follow(self, record: records.Record) -> None:
        match record:
            case records.Submitted():
                self.sent_us.setdefault((record.node, record.number), record.at_us)
                if record.via:
                    self.own_nodes[record.node, record.number] = record.via
            case records.Executed(block=block) if block:
                self.blocks[record.node][record.sequence] = block
                self.executed_us.setdefault(record.sequence, record.at_us)
            case records.Final():
                self.answered_us.setdefault((record.node, record.number), record.at_us)
                self.answered_by[record.node, record.number] = record.via
            case records.FaultChanged(active=True):
                self._faults[record.index] = [record.at_us, NEVER_US]
                self.hit[record.index] = record.nodes
            case records.FaultChanged():
                self._faults[record.index][1] = record.at_us
            case records.NodeChanged():
                stops = self._stops[record.node]
                if stops and stops[-1][1] == NEVER_US:
                    stops[-1][1] = record.at_us
                if record.state in ("down", "paused"):
                    stops.append([record.at_us, NEVER_US])

    def waits(self, end_us: int, *, addressed: bool = True) -> Iterator[tuple[str, int, int]]:
        """Yield (client, sent, answered) for each request; ``end_us`` if it has no answer.
        Without ``addressed``, leave out those that don't take their party's path."""
        for request, sent_us in self.sent_us.items():
            if addressed or request not in self.own_nodes:
                yield request[0], sent_us, self.answered_us.get(request, end_us)

    @property
    def agreed_chain(self) -> dict[int, Block]:
        """By height, the blocks of the validators that never diverged."""
        chain = {}
        for node in self.blocks.keys() - {record.node for record in self.divergences}:
            chain |= self.blocks[node]
        return chain

    def stopped(self, node: str) -> Spans:
        return Spans.merged(map(tuple, self._stops[node]))

    @property
    def faulty(self) -> Spans:
        """The times at which any fault was active."""
        return Spans.merged(map(tuple, self._faults.values()))


class Trial:
    """One run of a market, with the facts of its trace and what chainsim says about it.

    Without ``probes``, it lacks the costly runs that measure uptime and overload for a summary.
    """

    def __init__(self, market: Table, *, probes: bool = True) -> None:
        self.market = market
        self.scenario = load(market)
        recorder = Recorder()
        self.facts = Facts(recorder)
        needs = for_summary(self.scenario) if probes else for_scenario(self.scenario)
        simulation = build(self.scenario, recorder, memoise=True, needs=needs)
        self.context = simulation.context
        self.result = simulation.run()
        simulation.discard()
        self.summary = summarise(self.scenario, self.result, 0)
        self.tables = self.result.measures.tables
        self.end_us = self.summary.virtual_time_us
        self.recovery = recovery_of(self.summary, outcome_of(self.summary))

    @cached_property
    def outages(self) -> Spans:
        """The times at which the run says that the network served no party."""
        return self.summary.service.of_network.spans(*OUTAGE_STATES)

    def absent(self, client: str) -> Spans:
        """The times at which the run says that a party was without service by itself."""
        return self.tables.requests.away.get(client, Spans())


def _unless(holds: object, problem: str) -> str:
    return "" if holds else problem


# Figures of the same name are equal in all outputs.


def _differences(output: str, figures: Iterable, expected: dict) -> Iterator[str]:
    for figure in filter(None, figures):
        if figure.name in expected:
            own, right = (figure.value, figure.at_least), expected[figure.name]
            problem = f"{output} has {figure.name} = {own}, but the summary {right.value}"
            yield _unless(own == (right.value, right.at_least), problem)


def report_agrees(trial: Trial) -> Iterator[str]:
    """The report replays the stored run, and reads requests and daily uptime by itself."""
    with tempfile.TemporaryDirectory() as folder:
        stored = chainsim.run(trial.scenario, out=folder)
        observed = observe(trial.scenario, stored.folder)
        peak = stored.chain.programme().value_peak
    expected = trial.summary.measured
    cents = trial.summary.figures.get("market_value", 0)
    yield _unless(
        (peak.value.minor if peak else 0) == cents, f"the page has {peak}, and not {cents} cents"
    )
    yield from _differences("the stored summary", observed.summary.measured.values(), expected)
    replayed = Tables(requests=observed.requests)
    figures = (measure(name, replayed) for name in REQUEST_FIGURES)
    yield from _differences("the report", figures, expected)
    for day in days_with_outages(observed.summary):  # the run has only one
        right = expected["uptime_ppm"].value
        yield _unless(abs(day.uptime_ppm - right) <= 1, f"the report's uptime is {day}: {right}")


def _waiting_rows(table: SettlementTable, at_us: int) -> Iterator[Movement]:
    """The rows of a finished run that, at ``at_us``, had been waiting for longer than is normal."""
    for row in table.rows:
        if row.plan.at_us is None or at_us - row.plan.at_us <= table.normal_wait.longest_us:
            continue
        if row.ending is None or at_us < (row.ended_us or 0):
            yield row


def _is_held_up(trial: Trial, row: Movement, account: str, at_us: int) -> bool:
    """Whether the summary must count a waiting row as held up by the faults at ``at_us``."""
    # A row has no comparison if it ends alike in both runs.
    twin = row.comparisons.get(account)
    if twin is None or twin.settled_us is None:
        return False
    if at_us - twin.settled_us < trial.tables.settlements.normal_wait.longest_us:
        return False
    if row.plan.step is None:
        return True
    # A served party's step may only wait for its turn behind an absent party's, which is no harm.
    step = trial.tables.requests.planned[row.plan.step]
    is_offered = step.offered_us is not None and step.offered_us <= at_us
    return is_offered or at_us in trial.absent(step.client) | trial.outages


def _waiting_agrees(trial: Trial, standing: Standing, at_us: int) -> Iterator[str]:
    """The dashboard's waiting and overdue amounts are those of the summary's table.

    The dashboard has no run without faults, so it also shows what waits or fails in that run, such
    as a payment whose payer lacks the cash. Only the rest must fit into the peak of the hold-up.
    """
    expected = {"held": Counter(), "overdue": Counter()}
    held_up = 0
    for row in _waiting_rows(trial.tables.settlements, at_us):
        state = "overdue" if (row.due.at_us or NEVER_US) < at_us else "held"
        for account in row.amounts:
            value = row.value(account) or 0
            expected[state][row.asset] += value
            if row.asset == "EUR" and _is_held_up(trial, row, account, at_us):
                held_up += value
    for state, right in expected.items():
        shown = Counter({asset: part.value for asset, part in standing[state].items()})
        problem = f"at {at_us}, the dashboard has {shown} {state}, but the summary's table {right}"
        yield _unless(shown == right, problem)
    peak = trial.summary.measured["value_held_up"].value
    yield _unless(held_up <= peak, f"faults hold up {held_up} at {at_us}, but the peak is {peak}")


def dashboard_agrees(trial: Trial) -> Iterator[str]:
    """Just before each fault ends, the dashboard has the amounts waiting that the summary implies,
    and marks the parties that the summary has as absent. At the end, it has the same figures."""
    app = App(live(trial.scenario), 1_000)
    for at_us in sorted(fault.at + fault.for_ - 1 for fault in trial.scenario.faults if fault.for_):
        until(app.run, at_us)
        if app.run.over:
            break
        boxes = screen(in_view(app, "market"), 80, 24).splitlines()[6:-1]
        yield _unless("…" not in "".join(boxes), f"the market view cuts a text at {at_us}")
        market = app.scene().market
        if market.table.until_us != at_us:
            continue  # a market with many rows is not read for each frame
        yield from _waiting_agrees(trial, market.standing, at_us)
        for client, party in market.parties.items():
            if party.absence:
                is_unserved = at_us in trial.absent(client) | trial.outages
                yield _unless(is_unserved, f"only the dashboard has {client} absent at {at_us}")
    finish(app.run)
    shown = [figure for row in app.scene().figures.values() for figure in row]
    yield from _differences("the dashboard", shown, trial.summary.measured)


def varied_row_agrees(trial: Trial) -> Iterator[str]:
    (row,) = chainsim.vary(trial.scenario, {"consensus.signatures": ["fast"]}).rows
    expected = trial.summary.measured
    yield from _differences("the row of --vary", map(row.figure, expected), expected)


def stress_row_agrees(trial: Trial) -> Iterator[str]:
    """The first confirmed row of a stress test has the figures of the command that repeats it,
    apart from those for which that command probes the service."""
    city = Stream(trial.scenario.seed, "target").pick(trial.scenario.validators).city
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "market.toml")
        path.write_text(resolved_toml(trial.scenario), encoding="utf-8")
        test = chainsim.stress(path, for_="45m", every="3h", targets=[f"city:{city}"], out=folder)
        rows = zip(test.rows, test.table["command"], strict=True)
        row, command = next((row, command) for row, command in rows if not row.is_screened)
        words = shlex.split(command)
        settings = [value for flag, value in pairwise(words) if flag == "--set"]
        expected = chainsim.run(path, settings).summary.measured
    names = expected.keys() - {*OF_SERVICE, "time_slow"}
    yield from _differences("the stress row", map(row.figure, sorted(names)), expected)


def loads_count_their_requests(trial: Trial) -> Iterator[str]:
    """These loads are light, so only a fault can make one fall behind."""
    for line in trial.summary.load.steady:
        rows = [row for row in trial.tables.requests.rows if row.workload == line.workload]
        own = [row for row in rows if row.type in ("TRANSFER", "PAYMENT_QUEUE", "DVP_SETTLE")]
        own += [row for row in rows if row.type in ("DVP_MATCH", "DVP_CANCEL")]
        results = sum(row.final_us is not None and not row.is_superseded for row in own)
        yield _unless(line.results == results, f"{line} should have {results} results")
        yield _unless(line.keeps_up is not False or trial.scenario.faults, f"{line} has no fault")


def saturation_lies_within_the_run(trial: Trial) -> Iterator[str]:
    for use in trial.summary.resources:
        yield _unless(use.saturated_us <= trial.summary.virtual_time_us, f"{use} outlasts the run")


# Who is served


def unserved_get_no_answer(trial: Trial) -> Iterator[str]:
    """What a party sends while it counts as unserved is not answered before that period ends. A
    degraded party is left out: it counts as absent while any of its requests is late."""
    service = trial.summary.service.of_network
    for client, sent_us, answered_us in trial.facts.waits(NEVER_US, addressed=False):
        absences = trial.tables.requests.absences.get(client, ())
        periods = [it for it in absences if it.kind != "degraded"]
        periods += (it for it in service.periods if it.state in OUTAGE_STATES)
        for from_us, until_us in ((period.from_us, period.until_us) for period in periods):
            if from_us <= sent_us < until_us:
                problem = (
                    f"{client} is unserved from {from_us} to {until_us}, but what it sent at "
                    f"{sent_us} was answered at {answered_us}"
                )
                yield _unless(answered_us >= until_us, problem)


def answer_bound_us(trial: Trial, client: str, waited_us: int) -> int:
    """The longest that a served party waits without a break, after ``waited_us`` in all.

    Its client sends again after at most a retry interval, which grows with the wait, and may need
    one such interval for each of its entry nodes. The validators may then take a time-out to notice
    a dead leader and one to replace it. An entry node that has lost its links to them needs a long
    silence before it asks other nodes for the block, and one more interval for their answer.
    """
    parameters = trial.context.parameters
    retry_us = max(max_retry_us(parameters), waited_us // SILENCE_SHARE)
    tries = max(1, len(trial.context.entry_nodes.get(client, ())))
    election_us = parameters.request_timeout_us + parameters.view_change_timeout_us
    return tries * retry_us + election_us + (SILENCE + 1) * parameters.status_interval_us


def served_get_an_answer(trial: Trial) -> Iterator[str]:
    """No request waits longer than ``answer_bound_us`` while its party counts as served."""
    for client, sent_us, answered_us in trial.facts.waits(trial.end_us, addressed=False):
        served = ~(trial.absent(client) | trial.outages)
        bound_us = answer_bound_us(trial, client, answered_us - sent_us)
        for from_us, until_us in served.between(sent_us, answered_us):
            problem = f"{client} counts as served from {from_us} to {until_us}, but only waits"
            yield _unless(until_us - from_us <= bound_us, problem)


def own_entry_node_answers(trial: Trial) -> Iterator[str]:
    """Only its own entry node answers a request that has one, and in time if all is well."""
    facts = trial.facts
    for request, node in facts.own_nodes.items():
        by = facts.answered_by.get(request, node)
        yield _unless(by == node, f"{by} answered {request} in place of {node}")
        sent_us, answered_us = facts.sent_us[request], facts.answered_us.get(request, trial.end_us)
        bound_us = answer_bound_us(trial, request[0], answered_us - sent_us)
        calm = ~(facts.faulty | trial.outages | facts.stopped(node))
        for from_us, until_us in calm.between(sent_us, answered_us):
            yield _unless(until_us - from_us <= bound_us, f"{request} waits for {node} in vain")


def no_time_counts_twice(trial: Trial) -> Iterator[str]:
    """A party can lose time only during a fault or while it waits. Its time as cut off must fit
    into that beside its own downtime and the outages that explain it already. The time that entry
    nodes cost it is told as a further loss, so that must fit beside all outages."""
    service, facts = trial.summary.service, trial.facts
    told = Spans.merged(
        (period.from_us, period.until_us)
        for period in service.periods
        if period.state in ("no-quorum", "no-leader") or period.reason.kind == "clients-cut-off"
    )
    for client in service.clients:
        waits = [wait[1:] for wait in facts.waits(trial.end_us) if wait[0] == client.id]
        possible = (facts.faulty | Spans.merged(waits)) & ~facts.stopped(client.id)
        limits = {
            "cut off": (client.cut_off_us, possible & ~told),
            "without an entry node": (
                client.entry_us or 0,
                possible & ~service.spans(*OUTAGE_STATES),
            ),
        }
        for what, (said_us, spans) in limits.items():
            if said_us:
                room_us = spans.within(0, service.length_us)
                problem = f"{client.id} is {what} for {said_us}, of which {room_us} are left"
                yield _unless(said_us <= room_us, problem)


def harm_has_a_cause(trial: Trial) -> Iterator[str]:
    """Each failure, lateness, delay and changed receipt that the faults add has a known cause."""
    table = trial.tables.settlements
    for row in table.rows:
        if row.outcome not in BREACHES and not row.is_delayed:
            continue
        for account in row.amounts:
            for part in split_by_origin(row, account, table):
                if part.origin == "faults":
                    is_known = part.cause and part.cause.kind != "unknown"
                    problem = f"the {row.kind} planned at {row.plan.at_us} is {part.result}: why?"
                    yield _unless(is_known, problem)
    for receipt in trial.summary.changes.receipts:
        problem = f"the {receipt.type} planned at {receipt.planned_us} changed: why?"
        yield _unless(receipt.cause.kind != "unknown", problem)


def completion_is_true(trial: Trial) -> Iterator[str]:
    """The day's settlement is not called completed if something that is on time without the faults
    fails or is late."""

    def planned(tables: Tables, outcomes: Iterable[str]) -> set[tuple[str, int | None]]:
        rows = tables.settlements.rows
        return {(row.kind, row.plan.at_us) for row in rows if row.outcome in outcomes}

    harmed = planned(trial.tables, BREACHES) & planned(trial.tables.baseline, ["on-time"])
    # An auction has several rows of one time, some of which may fail even without the faults.
    harmed -= planned(trial.tables.baseline, BREACHES)
    if harmed and trial.recovery.objectives:
        yield _unless(not trial.recovery.completed, f"completed, although faults harmed {harmed}")


# Standby sites and recovery


def _amounts(trial: Trial) -> tuple[object, ...]:
    """The amounts of a run, without any times: random latencies depend on the set of cities."""
    money = trial.summary.money
    lines = [(it.party, it.on_time, it.late, it.failed, it.open) for it in money.payers]
    held_up = [hold_up.value_held_up for hold_up in money.hold_ups]
    balances = [(it.account, it.asset, it.disturbed) for it in trial.summary.changes.balances]
    return lines, money.impacts, held_up, balances


def idle_standby_changes_nothing(trial: Trial) -> Iterator[str]:
    """Without the standby sites that never took over, all amounts are the same."""
    moved = {move.node.removesuffix(".desk") for move in trial.facts.moves}
    market = copy.deepcopy(trial.market)
    sites = (*market["validators"], *market["observers"], *market["genesis"]["parties"])
    idle = [site for site in sites if "standby" in site and site["id"] not in moved]
    # A fault may name a city that has nothing but such a site.
    named = str(market["faults"])
    idle = [site for site in idle if f"city:{site['standby']['city']}" not in named]
    for site in idle:
        del site["standby"]
    if idle:
        other = Trial(market, probes=False)
        yield _unless(_amounts(other) == _amounts(trial), "an idle standby changes amounts")


def stranded_party_moves(trial: Trial) -> Iterator[str]:
    """A party with a standby site is not left waiting in a city that the only fault has taken out.
    A partition takes out the side with fewer validators."""
    # A crafted message takes no node out.
    fault, *others = (fault for fault in trial.market["faults"] if fault["kind"] != "send-message")
    start_us, length_us = parse_duration(fault["at"]), parse_duration(fault["for"])
    targets = fault["groups"][0] if "groups" in fault else fault.get("nodes", [])
    validators = trial.market["validators"]
    if fault.get("sites") == "both":
        return
    if 2 * sum(f"city:{node['city']}" in targets for node in validators) >= len(validators):
        return
    for party in trial.market["genesis"]["parties"]:
        if "standby" not in party or f"city:{party['city']}" not in targets:
            continue
        due_us = start_us + parse_duration(party["standby"]["after"])
        is_alone = all(parse_duration(other["at"]) > due_us for other in others)
        if is_alone and due_us < start_us + length_us and party["id"] in trial.context.clients:
            times_us = [move.at_us for move in trial.facts.moves if move.node == party["id"]]
            is_served = due_us - 1 not in trial.absent(party["id"])
            yield _unless(is_served or due_us in times_us, f"{party['id']} stays at {due_us}")


def both_sites_leave_no_escape(trial: Trial) -> Iterator[str]:
    """A node that is crashed, paused or isolated at both sites stays where it is for the whole
    fault. The summary names the standby sites that the fault hit."""
    market = trial.market
    servers = {node["id"]: node for node in (*market["validators"], *market["observers"])}
    for line in trial.summary.faults:
        fault = market["faults"][line.index]
        if fault.get("sites") != "both" or fault["kind"] not in ("crash", "pause", "isolate"):
            continue
        start_us = parse_duration(fault["at"])
        end_us = start_us + parse_duration(fault["for"])
        for node in trial.facts.hit[line.index]:
            times_us = [move.at_us for move in trial.facts.moves if move.node == node]
            escapes = any(start_us < at_us < end_us for at_us in times_us)
            if escapes or node in line.standbys:
                yield _unless(not escapes, f"{node} escapes from fault {line.index}")
            if node in servers:
                is_right = (node in line.standbys) == ("standby" in servers[node])
                if not is_right:
                    yield f"fault {line.index} is wrong about the standby of {node}"


def harmless_fault_leaves_recovery(trial: Trial) -> Iterator[str]:
    """With constant latencies, a slow disk that is repaired while the quorum is still lost changes
    the time of recovery by less than a second. Nor does it decide whether there is such a time."""
    outages = interruptions(trial.summary)
    if not outages or trial.market["network"]["latency"]["kind"] != "constant":
        return
    longest = max(outages, key=lambda outage: outage.length_us)
    lost = longest.origin
    is_halt = lost.state in ("no-quorum", "no-leader")
    if not is_halt or lost.length_us < 2 * MINUTE or not longest.is_over:
        return
    middle_s = (lost.from_us + lost.until_us) // 2 // SECOND
    node = trial.market["validators"][-1]["id"]
    slow = {"kind": "slow-fsync", "node": node, "factor": 2.0, "at": f"{middle_s}s", "for": "10s"}
    other = Trial(trial.market | {"faults": [*trial.market["faults"], slow]})
    before_us, after_us = trial.recovery.after_fault_us, other.recovery.after_fault_us
    is_equal = None not in (before_us, after_us) and abs(before_us - after_us) < SECOND
    yield _unless(is_equal or before_us == after_us, f"recovery {before_us} becomes {after_us}")


def divergence_is_told(trial: Trial) -> Iterator[str]:
    """The story has each validator's first wrong block, its halt, and the results in between."""
    lines = {line.node: line for line in trial.summary.highlights.divergences or ()}
    steps = [it for it in trial.facts.divergences if it.at_us <= trial.end_us]
    for node in sorted({it.node for it in steps if it.event == "diverged"} | lines.keys()):
        first = next((it for it in steps if it.node == node), None)
        halt_us = next((it.at_us for it in steps if (it.node, it.event) == (node, "halted")), None)
        line = lines.get(node)
        told = line and (line.at_us, line.height, line.noticed_us)
        yield _unless(first and told == (first.at_us, first.sequence, halt_us), f"{node}: {line}")
        if first and line:
            until_us = halt_us or line.replaced_us or trial.end_us
            answers = sum(first.at_us <= it <= until_us for it in trial.facts.answered_us.values())
            # The central bank's probes are answered too, but are no transactions.
            probes = len(trial.tables.requests.probes)
            yield _unless(answers - probes <= line.finals <= answers, f"{answers} answers: {line}")


def long_waits_are_told(trial: Trial) -> Iterator[str]:
    """A party is named if its payment was due while the trace has it stopped for over a minute
    outside all outages. A named party, or a divergence, makes the verdict amber."""
    summary = trial.summary
    named = {line.party: line.longest_wait_us for line in summary.unserved}
    served = ~summary.service.spans(*OUTAGE_STATES)
    for row in trial.tables.requests.rows:
        if row.plan and row.type in ("TRANSFER", "PAYMENT_QUEUE"):
            answered_us = trial.facts.answered_us.get((row.client, row.number), 0)
            stopped = trial.facts.stopped(row.client) & served
            lost_us = stopped.within(row.due_us, min(answered_us, trial.end_us))
            if lost_us > MINUTE:
                is_told = named.get(row.plan.party, 0) >= lost_us
                yield _unless(is_told, f"{row.client} waited {lost_us}, but only {named} are named")
    if named or summary.divergences:
        yield _unless(summary.outcome.tone != "good", "the verdict is green")


def downtime_covers_what_requests_met(trial: Trial) -> Iterator[str]:
    """The figures of service are never better than what the run's own requests met."""
    service, figures = trial.summary.service, trial.summary.figures
    longest_us = max((outage.length_us for outage in service.outages()), default=0)
    yield _unless(figures["time_down"] >= service.time_us(*OUTAGE_STATES), "too little time down")
    yield _unless(figures["longest_recovery"] >= longest_us, "the longest outage is too short")


def only_forgeries_are_rejected(trial: Trial) -> Iterator[str]:
    """Validators reject no more than the faults have forged, and nothing without such a fault."""
    lines = [line for line in trial.summary.faults if line.kind in ("outsider", "send-message")]
    sent = sum(count for line in lines for count in line.touched.values())
    rejected = sum(trial.summary.rejected.values())
    yield _unless(rejected <= sent, f"{rejected} rejections of {sent} forgeries")


def checks_pass(trial: Trial) -> Iterator[str]:
    """All faults end, apart from one divergence and an outsider, and at most one node is faulty."""
    for check in trial.summary.checks:
        yield _unless(check.ok, f"{check.name}: {check.detail}")


def browsing_agrees(trial: Trial) -> Iterator[str]:
    """Statements, holders and outcomes match the run's tables, on screens as in proofs."""
    with tempfile.TemporaryDirectory() as out:
        run = chainsim.run(trial.market, {"consensus.signatures": "ed25519"}, out=out)
        yield from browsing_cases(run)
        yield from proof_cases(run)


def done_verbs_explain_the_holdings(trial: Trial) -> Iterator[str]:
    """The verbs that are reported as done, and no others, add up to the ledger's postings."""
    counted, posted = Counter(), Counter()
    for line in trial.summary.expectations:
        if line.subject != "verb" or line.got != "OK":
            continue
        if "#" not in line.name:  # a verb of another workload, such as a `fix`
            continue
        verb = trial.market["steps"][int(line.name.rpartition("#")[2].rstrip(")"))]
        if amount := next(filter(None, map(verb.get, ("issue", "pay", "sell", "redeem"))), ""):
            number, unit, asset = amount.split()
            minor = int(number) * (1000 if unit == "oz" else 100)
            counted[verb.get("from"), asset] -= minor
            counted[verb.get("to"), asset] += minor
    chain = trial.facts.agreed_chain
    for receipt in (receipt for block in chain.values() for receipt in block.receipts):
        for posting in receipt.postings:
            posted[posting.account.partition("/")[0], posting.asset] += posting.delta
    if "steps" in trial.market:
        for key in product(BANKS, ("BILL", "GOLD")):
            yield _unless(counted[key] == posted[key], f"{key}: {counted[key]}, not {posted[key]}")


OF_ONE_RUN = (
    loads_count_their_requests,
    saturation_lies_within_the_run,
    only_forgeries_are_rejected,
    checks_pass,
    divergence_is_told,
    long_waits_are_told,
    shortfalls_are_told,
    halts_are_told,
    downtime_covers_what_requests_met,
    unserved_get_no_answer,
    served_get_an_answer,
    own_entry_node_answers,
    no_time_counts_twice,
    harm_has_a_cause,
    causes_are_recorded,
    completion_is_true,
    stranded_party_moves,
    both_sites_leave_no_escape,
)
OF_VARIANTS = (idle_standby_changes_nothing, harmless_fault_leaves_recovery)
"""Each of these also runs a changed market."""
OF_OUTPUTS = (report_agrees, dashboard_agrees, varied_row_agrees, stress_row_agrees)
"""Each of these runs the market again, so they take turns."""
RELATIONS = (*OF_ONE_RUN, *OF_VARIANTS, *OF_OUTPUTS, browsing_agrees)


def surveyed_market(seed: int) -> Table:
    """The market of a seed, with the optional features whose turn it is."""
    return site_market(
        seed,
        has_verbs=seed % 10 == 4,
        has_outsider=seed % 10 in (3, 4),
        has_view_change=seed % 5 in (1, 4),
        has_early_timer=seed % 10 == 9,
        has_crafted_message=seed % 9 in (0, 1),
        has_addressed_steps=seed % 7 in (2, 3),
        has_leaders=seed % 11 in (0, 5, 7),
        has_configure=seed % 20 in (7, 10, 19),
        has_shortfalls=seed % 12 in (3, 6),  # These markets leave their rules version open.
        has_onboarding=seed % 10 == 2,  # These markets have no other licensor.
        has_clock_settings=seed % 3 == 2,
    )


def survey(seeds: Iterable[int], *, all_reruns: bool = True) -> tuple[Counter[str], list[str]]:
    """For each relation, the number of scenarios in which it applied; and all its breaches.

    Without ``all_reruns``, a relation that needs a further run is left out once it has applied.
    """
    applied = Counter(dict.fromkeys((relation.__name__ for relation in RELATIONS), 0))
    breaches = []
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # such as those on cities that have only a standby site
        for seed in seeds:
            trial = Trial(surveyed_market(seed))
            relations = [*OF_ONE_RUN]
            if "steps" in trial.market:
                relations.append(done_verbs_explain_the_holdings)
            reruns = [*OF_VARIANTS, OF_OUTPUTS[seed % len(OF_OUTPUTS)]]
            if seed % 4 == 1:
                reruns.append(browsing_agrees)
            relations += [it for it in reruns if all_reruns or not applied[it.__name__]]
            for relation in relations:
                cases = list(relation(trial))
                applied[relation.__name__] += bool(cases)
                if problem := next(filter(None, cases), ""):
                    breaches.append(f"seed {seed}, {relation.__name__}: {problem}")
    return applied, breaches
