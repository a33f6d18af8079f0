"""The ``Scene``: all data from which the dashboard's panels draw one frame.

Its fields are collected for each frame, and its cached properties are computed at most once, if a
panel asks for them. Some terms:

- A *member* is a validator of the current committee (validator set).
- A *lane* is the row that shows one validator's timeline. It consists of *stretches*: periods in
  which the validator has one state, such as down. A *trouble* is a stretch in a bad state.
- A *ballot* is the voting on one block in one view. The *waterfall* is the panel that shows, as
  bars, how long each validator waited in each phase of a ballot.
- A *check* tests one property of the run, such as agreement.
"""

import datetime
from collections import Counter
from collections.abc import Callable, Iterable
from functools import cached_property
from typing import Final, NamedTuple

import msgspec

from chainsim.checks.base import NotApplicable
from chainsim.dashboard.model.ballots import Ballot, Bar
from chainsim.dashboard.model.censorship import Censorship
from chainsim.dashboard.model.facts import RunInfo, Tab, column_time
from chainsim.dashboard.model.lanes import LaneLog
from chainsim.dashboard.model.live_run import LiveRun
from chainsim.dashboard.model.load import Load
from chainsim.dashboard.model.margin import Margin
from chainsim.dashboard.model.market.contracts import ContractReading
from chainsim.dashboard.model.market.parties import Party, rank, with_tokens
from chainsim.dashboard.model.market.prices import PriceBoard
from chainsim.dashboard.model.market.reader import Market
from chainsim.dashboard.model.marks import LaneState, Mark, Stretch
from chainsim.dashboard.model.money import LedgerStatus
from chainsim.dashboard.model.overloads import as_in_summary, with_saturation
from chainsim.dashboard.model.probe import NetworkProbe, NodeProbe
from chainsim.dashboard.model.programme import Register
from chainsim.dashboard.model.prompt import Prompt
from chainsim.dashboard.model.readings import Reading
from chainsim.dashboard.model.stretches import state_periods
from chainsim.dashboard.model.view_model import ViewModel
from chainsim.report.wording.network.fork import ForkAccount, describe_fork
from chainsim.report.wording.outcome import harms, verdict
from chainsim.report.wording.outcome.concerns import concerns as concern_phrases
from chainsim.results.figures.run_result import RunResult
from chainsim.results.history.service.censors import KeptOut
from chainsim.results.judging.outcome import outcome_of
from chainsim.results.values.fork import Fork
from chainsim.results.values.measured import Measured
from chainsim.results.values.nodes import FaultLine
from chainsim.results.values.outcome import Tone
from chainsim.results.values.reserves import Shortfall
from chainsim.results.values.service.periods import Outage, Service
from chainsim.results.values.service.voters import Voters
from chainsim.results.values.spans import NEVER_US
from chainsim.results.wording.branches import Name
from chainsim.trace.inability import Inability
from consensus.types import Committee, NodeId, Sequence, View
from scenarios.derived_facts import LONG_RUN_US
from scenarios.schema import Scenario

WINDOWS_US: Final = (5_000_000, 10_000_000, 20_000_000)
"""The widths of the lanes' time window. The smallest that holds the whole run so far is used, and
after that the largest."""


class Property(msgspec.Struct, frozen=True):
    """The current status of one check."""

    name: str
    kind: str
    breaches: int
    """The number of violations."""
    first: str = ""
    """Description of the first violation."""
    at_us: int = 0
    verdict: str = ""
    """The check's final detail text; empty until the run is over."""
    unjudged: str = ""
    """The reason why the check has had nothing to evaluate so far; otherwise empty."""
    applicable: bool = True

    @property
    def is_unsafe(self) -> bool:
        """Whether a check of safety or money has failed. Unlike a stall, that is permanent."""
        return bool(self.breaches) and self.kind in ("money", "safety")


class Statement(NamedTuple):
    """A line of the verdict on a run. One without a label continues the line before it."""

    label: str
    tone: Tone
    text: str
    briefs: tuple[str, ...] = ()
    """Shorter alternatives to ``text``, longest first, for when it must share the row of key
    hints."""
    reasons: tuple[str, ...] = ()
    """What went wrong in a run that fails or warns, the worst first."""


class Scene(msgspec.Struct, frozen=True, kw_only=True, dict=True):
    """The run state and UI state needed to draw one frame."""

    info: RunInfo
    scenario: Scenario
    """The scenario with the faults that the user has added."""
    model: ViewModel
    lanes: LaneLog
    probe: NetworkProbe
    """A snapshot of the validators and of the links between them."""
    unable: dict[NodeId, Inability | None]
    """For each node, the reason why it couldn't vote even if all its links worked."""
    margin: Margin
    """How many more validators can fail before the network halts."""
    groups: tuple[tuple[NodeId, ...], ...]
    """Connected components of the running nodes, the one with the most votes first."""
    ledger: LedgerStatus
    properties: tuple[Property, ...]
    service: Service
    """The periods so far in which the network served its clients, or failed to."""
    faults: tuple[FaultLine, ...] = ()
    """The periods of the faults so far, each with whether any request was exposed to it."""
    shortfalls: tuple[Shortfall, ...] = ()
    """The periods in which a vault reported less of a commodity than the tokens that it backs."""
    reading: Reading
    """The latest measurement of the run, which may be some frames old."""
    figures: dict[str, list[Measured]]
    """The figures to show, keyed by the name of their dashboard row."""
    now_us: int
    mode: str
    """The playback state; see ``Player.mode``."""
    speed: str
    stretch: str = ""
    """The text that describes the playback speed while the dashboard chooses it; otherwise empty.
    It is unrelated to the stretches of a lane."""
    read_market: Callable[[], Market]
    read_register: Callable[[], Register]
    read_prices: Callable[[], PriceBoard]
    read_contracts: Callable[[], ContractReading]
    tab: Tab
    party: NodeId = ""
    """The client of the selected party."""
    selected: int = 0
    chosen: tuple[Sequence, View] | None = None
    """The block and view that the user has selected; None follows the run."""
    zoom_us: int | None = None
    """The time that the user wants the lanes to cover; None lets the run decide."""
    shows_votes: bool = False
    """Whether the table of votes takes the place of the waterfall."""
    fork: Fork | None = None
    kept_out: tuple[KeptOut, ...] = ()
    """The requests that a censoring validator has kept out of the blocks."""
    censorships: dict[int, Censorship] = {}
    """The censoring faults that have begun, by their index."""
    filter: str = ""
    log_back: int = 0
    """Number of lines by which the event log is scrolled back."""
    page: int = 0
    """The page of the history, or of the market view's boxes."""
    footer: str = ""
    """The message above the key hints."""
    is_working: bool = False
    """Whether the run stands still because an action of the user is being carried out."""
    prompt: Prompt | None = None
    receipts: tuple[tuple[str, str], ...] = ()
    """The (text, style) of each result of the ledger actions that the user typed last."""
    verdict: tuple[Statement, ...] = ()
    """The result of a finished run, and for a replay whether it matches the recording."""
    breakpoint: str = ""
    recorded: bool = False
    """Whether a recorded run is being replayed."""
    real: bool = False
    """Whether the run uses real processes."""
    is_lengthened: bool = False
    """Whether ``--live`` has extended the run beyond its scenario's duration."""

    @cached_property
    def market(self) -> Market:
        """The state of the market, which is read only if a panel shows it."""
        return self.read_market()

    @cached_property
    def register(self) -> Register:
        """The parties' holdings, which are read only if a panel shows them."""
        return self.read_register()

    @cached_property
    def prices(self) -> PriceBoard:
        """The tokens' prices, which are read only if a panel shows them."""
        return self.read_prices()

    @cached_property
    def holders(self) -> list[Party]:
        """The parties of the market view, the troubled and then the largest first."""
        market = self.market
        parties = with_tokens(market.parties.values(), self.register, self.prices, market.currency)
        return sorted(parties, key=rank)

    @property
    def has_old_figures(self) -> bool:
        """Whether ``reading`` is behind the frame, as it is while a large run is being measured."""
        return self.reading.requests.end_us < self.now_us and self.mode != "OVER"

    @property
    def voters(self) -> Voters:
        """The run's validator sets, and the periods in which members could not vote."""
        assert self.service.voters, "only the summaries of old releases lack the record"
        return self.service.voters

    @cached_property
    def absent(self) -> dict[NodeId, Inability]:
        """The members that take no part now, each with the reason."""
        return {node: absence.why for node, absence in self.voters.absent_at(self.now_us).items()}

    @cached_property
    def alone(self) -> list[NodeId]:
        """The members that have asked for a view change that no other member has joined. They are
        healthy and so count for ``margin``, but they won't vote until the view changes."""
        members = self.margin.taking_part
        return [node for node in members if self.absent.get(node) is Inability.ALONE]

    @cached_property
    def unsafe_checks(self) -> list[Property]:
        return [check for check in self.properties if check.is_unsafe]

    @cached_property
    def outages(self) -> list[Outage]:
        return self.service.outages()

    @cached_property
    def load(self) -> Load:
        """The present load. A backlog is no overload if an outage caused it, or if it consists of
        the requests of clients that are absent or censored."""
        outage_end_us = self.outages[-1].until_us if self.outages else 0
        return self.lanes.requests.load_at(self.now_us, outage_end_us)

    @cached_property
    def overloads(self) -> list[tuple[int, int]]:
        """Each overload, from when its backlog began to grow until that had cleared, or else until
        ``NEVER_US``."""
        spells = self.lanes.requests.load.spells
        if self.mode == "OVER":
            spells = as_in_summary(spells, self.reading.spells)
        elif self.load.growing_since_us is not None:
            spells = [*spells, (self.load.growing_since_us, NEVER_US)]
        return with_saturation(spells, self.service)

    @property
    def overloaded_since_us(self) -> int | None:
        """The start of the overload that still lasts, if any."""
        from_us, until_us = self.overloads[-1] if self.overloads else (0, 0)
        return from_us if until_us == NEVER_US else None

    @property
    def is_backlog_shrinking(self) -> bool:
        """Whether an overload still lasts, but its backlog shrinks. It can't in an ended run."""
        is_overloaded = self.overloaded_since_us is not None
        return is_overloaded and self.mode != "OVER" and self.load.is_shrinking

    @cached_property
    def stretches(self) -> dict[NodeId, list[Stretch]]:
        faults = self.scenario.faults
        stretches = state_periods(self.lanes, self.voters, self.probe, faults, self.fork)
        for index, (nodes, _, _, from_us, until_us) in self.censorships.items():
            if until_us is not None:
                mark = Mark(LaneState.CHEATS, fault=index, has_lost_lead=True)
                for node in nodes:
                    stretches[node].append(Stretch(from_us, until_us, mark))
        return stretches

    def present(self, node: NodeId) -> list[Stretch]:
        """Return the node's stretches that include the present moment, the worst state first."""
        stretches = self.stretches.get(node, [])
        lasting = [
            stretch
            for stretch in reversed(stretches)
            if stretch.from_us <= self.now_us < stretch.until_us
        ]
        return sorted(lasting, key=lambda stretch: -stretch.mark.state)

    @cached_property
    def troubles(self) -> dict[NodeId, Stretch]:
        """Each member that is in a bad state now, with the stretch of its worst such state."""
        worst = {}
        for node in self.committee.ids:
            if troubles := [stretch for stretch in self.present(node) if stretch.mark.is_trouble]:
                worst[node] = troubles[0]
        return worst

    @cached_property
    def shown_us(self) -> int:
        """The width of the lanes' time window, which ends at the present. Unless the user has
        zoomed, it is wide enough to include the first fault or outage."""
        if self.zoom_us is not None:
            return min(self.zoom_us, self.now_us + 1)
        starts_us = [line.from_us for line in self.model.history.faults[:1]]
        starts_us += [
            period.from_us for period in self.service.periods[:2] if period.state != "serving"
        ]
        since_us = self.now_us - min(starts_us, default=self.now_us)
        # Show all of a finished or long run. A long one plays too fast for a window of seconds.
        if self.mode == "OVER" or self.now_us > LONG_RUN_US:
            return self.now_us
        # Show a quarter more than the time since the first trouble, so that its start is visible.
        troubled_us = min(self.now_us, since_us * 5 // 4)
        window_us = next(
            (span_us for span_us in WINDOWS_US if span_us > self.now_us), WINDOWS_US[-1]
        )
        return max(troubled_us, min(window_us, self.info.duration_us))

    def fork_account(self, name: Name = str) -> ForkAccount:
        """Describes the fork in words. ``name`` maps a validator's id to the text to show."""
        assert self.fork is not None
        info = self.info
        return describe_fork(self.fork, info.clock, (), has_assets=info.has_assets, name=name)

    @cached_property
    def current_ballot(self) -> Ballot | None:
        """The ballot of the oldest block that is not final, or else of the newest block."""
        return self.model.ballots.shown(self.model.height)

    @property
    def ballot(self) -> Ballot | None:
        """The ballot that the waterfall or the table shows."""
        return self.model.ballots.shown(self.model.height, self.chosen)

    def bars(self, ballot: Ballot) -> dict[NodeId, Bar]:
        """Return each node's bar in the waterfall of ``ballot``; a non-voter's bar is empty."""
        ballots, bars = self.model.ballots, dict.fromkeys(self.info.ids, Bar())
        # After its end, a run goes on briefly for the checks. The bars must not grow meanwhile.
        now_us = min(self.now_us, self.service.length_us)
        for node in self.probe.nodes:
            if node.id in ballots.committee(ballot.block.sequence):
                bars[node.id] = ballots.bar(ballot, node.id, now_us if node.up else None)
        return bars

    @cached_property
    def committee(self) -> Committee:
        return self.model.committee

    @cached_property
    def today(self) -> datetime.date | None:
        return self.info.clock.date(self.now_us)

    def stamps(self, times_us: list[int], digits: int = 3) -> list[str]:
        """Formats a column of times; adds dates unless all times are on the current day."""
        clock = self.info.clock
        texts = [f"{column_time(clock, at_us, digits):>8}" for at_us in times_us]
        days = [clock.date(at_us) for at_us in times_us]
        if all(day == self.today for day in days):
            return texts
        form = "{} {}" if clock.is_real else "{1} ({0})"
        return list(map(form.format, days, texts))

    @cached_property
    def view(self) -> View:
        """The one view number to show for the whole network, whose validators may disagree.

        It is the most common view among them. While that view is only requested, the last view that
        was entered is shown. If less than a quorum shares the most common view, the result is never
        below the last view that a quorum entered.
        """
        committee, nodes = self.committee, self.voting
        height = 0
        if self.info.protocol.rounds:  # Views restart at 0 with each block, as in QBFT.
            height = self.model.height
            nodes = tuple(node for node in nodes if node.executed >= height)
        # View changes are keyed by a tuple that begins with (epoch, height).
        by_key = self.model.history.view_changes.items()
        changes = [change for key, change in by_key if key[:2] == (committee.epoch, height)]
        entered = [node.view for node in nodes if node.active] + [
            change.view for change in changes if change.entered
        ]
        common, count = most_common_view(nodes) if nodes else (max(entered, default=0), 0)
        views = [view for view in entered if view <= common]
        if count < committee.quorum:
            views += [change.view for change in changes if len(change.entered) >= committee.quorum]
        return max(views, default=0)

    @cached_property
    def primary(self) -> NodeId:
        """The leader of ``view``; empty while its election has no winner."""
        history = self.model.history
        is_electing = history.leads[-1].view < self.view and self.view in history.terms
        return "" if is_electing else history.leader(self.committee, self.view)

    @cached_property
    def leader(self) -> NodeId:
        """The validator to label as the leader: ``primary``, but empty until a protocol with
        elections (such as Raft) has elected its first leader."""
        is_unknown = self.info.protocol.elects and not self.model.history.elected
        return "" if is_unknown else self.primary

    @cached_property
    def voting(self) -> tuple[NodeProbe, ...]:
        """The running committee members that have entered the current epoch."""
        committee = self.committee
        nodes = [node for node in self.probe.nodes if node.up and node.epoch == committee.epoch]
        for index, node in enumerate(nodes):
            # In a protocol such as QBFT, a replica calls itself active as soon as it has asked for
            # a new round. Show it as changing views until that round has really begun.
            is_current = self.info.protocol.rounds and node.executed >= self.model.height
            if is_current and node.view == self._asked_for(node):
                nodes[index] = msgspec.structs.replace(node, active=False)
        return tuple(node for node in nodes if node.id in committee)

    def has_halted(self, node: NodeProbe) -> bool:
        """Whether a validator has stopped voting because a quorum contradicts its state."""
        return self.unable[node.id] in (Inability.HALTED, Inability.MUTED)

    def _asked_for(self, node: NodeProbe) -> View | None:
        """The view that a validator has asked for, as the trace shows, and not entered yet."""
        _, view, is_entered = (self.model.history.views.get(node.id) or [(0, 0, True)])[-1]
        return None if is_entered else view

    @cached_property
    def callers(self) -> tuple[NodeProbe, ...]:
        """The running committee members that want a higher view than ``view``, and can enter it."""
        changing = (node for node in self.voting if not node.active and not self.has_halted(node))
        return tuple(node for node in changing if self.view < node.view == self._asked_for(node))

    @cached_property
    def view_change(self) -> bool:
        """Whether a view change is under way: f+1 validators request a higher view, or too few
        remain in the current view to form a quorum."""
        changing = [node for node in self.callers if not node.paused]
        running, committee = len(self.voting), self.committee
        stuck = running - len(changing) < committee.quorum <= running
        return bool(changing) and (stuck or len(changing) >= committee.weak_quorum)


def most_common_view(nodes: Iterable[NodeProbe]) -> tuple[View, int]:
    """The nodes' most common current or pending view (the highest in a tie), and its count."""
    return max(Counter(node.view for node in nodes).items(), key=lambda entry: (entry[1], entry[0]))


def verdict_statements(result: RunResult) -> list[Statement]:
    """Return the lines of a finished run's verdict. Warnings come before the exit code, unless the
    run failed or forked."""
    outcome, code = outcome_of(result), int(result.exit_code)
    conclusion = verdict.conclusion(outcome, code)
    closing = f"{conclusion}, exit code {code}; digest {result.digest[:8]}"
    if result.ended != "settled":
        closing += "; time is up"
    phrases = [phrase.text for phrase in concern_phrases(result)]
    reasons = (*verdict.failures(result), *harms.money(result), *phrases)
    concerns = "; ".join((*reasons, *verdict.proven_culprit_phrases(result)))
    if outcome.tone == "good":
        reasons = ()
    # `closing` has the verdict and exit code, and `concerns` all that went wrong in the run.
    first, *rest = filter(None, (closing, concerns) if code or result.fork else (concerns, closing))
    # The short wording is shown in the warning colour too, so it must mention the warning.
    if outcome.tone == "warning" and concerns and not outcome.violated:
        conclusion += ", but a warning"
    briefs = [f"{conclusion}, exit {code}"]
    if outcome.violated and not code:
        how = "ignored" if outcome.violated == outcome.ignored else "expected"
        briefs.append(f"violation {how} by the scenario, exit 0")
    return [
        Statement("RESULT", outcome.tone, first, (*briefs, f"exit {code}"), reasons),
        *(Statement("", outcome.tone, text) for text in rest),
    ]


def properties(run: LiveRun) -> tuple[Property, ...]:
    """The current status of every check, with its verdict once the run is over."""
    result = run.result
    verdicts = {} if result is None else {check.name: check for check in result.checks}
    statuses = []
    run.simulation.suite.catch_up()
    for check in (check for check in run.simulation.suite.checks if check.is_listed()):
        verdict = verdicts.get(check.name)
        breaches = len(check.findings)
        first = str(check.findings[0]) if breaches else ""
        # A check can fail at the end of the run without having recorded a finding.
        if verdict is not None and not verdict.ok and not breaches:
            breaches, first = 1, verdict.detail
        at_us = check.findings[0].at_us if check.findings else 0
        detail = verdict.detail if verdict is not None else ""
        reason = check.unjudged()
        if verdict is not None:  # Once the run is over, its final result overrides the live status.
            reason = "" if verdict.judged else verdict.detail
        kind = (verdict or check.result()).kind if breaches else check.kind
        applies = not isinstance(check, NotApplicable)
        statuses.append(Property(check.name, kind, breaches, first, at_us, detail, reason, applies))
    return tuple(statuses)
