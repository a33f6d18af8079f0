"""The dashboard's model of a run: its blocks, votes, balances and event log.

It is built from the *trace*, the stream of records that a simulation emits. A *notable* record is
one that the event log shows by default, and to which the user can jump.

The record handlers are on the simulation's hot path: they only count and store, and leave
formatting and sorting to the panels.
"""

from collections import deque
from collections.abc import Callable
from typing import Any, Final

from chainsim.checks.context import CheckContext
from chainsim.checks.results import all_receipts
from chainsim.dashboard.model import highlights, notices
from chainsim.dashboard.model.ballots import BLOCKS_KEPT, MILESTONES, Ballots
from chainsim.dashboard.model.facts import BlockRow, RunInfo
from chainsim.dashboard.model.money import Money
from chainsim.results.figures.highlights.permissions import (
    LicenceChanges,
    licence_steps,
    reconfigurations,
)
from chainsim.results.figures.highlights.settings_changes import settings_changes
from chainsim.results.figures.money.shortfalls import STATEMENT_TYPES
from chainsim.results.history.request_log import RequestLog, count_refusals
from chainsim.results.history.run_history import ViewChange
from chainsim.support.text.amounts import Units
from chainsim.support.text.subjects import Subjects
from chainsim.trace import records as trace
from chainsim.trace.records import (
    Accused,
    Executed,
    FaultChanged,
    NodeChanged,
    Reached,
    Record,
    Signed,
    TimerExpired,
    Violation,
)
from consensus.types import Committee, NodeId, Sequence
from nodes.block import Block
from nodes.ledger.compliance.limits import limit_lapses
from nodes.ledger.transactions import SeriesHalt, decode_body
from nodes.ledger.values.codes import E_DUP, OK
from scenarios.plan.probe import PROBE

HALTS: Final = {"SERIES_HALT": "halted", "SERIES_RESUME": "resumed"}
"""The transactions that stop and resume trading in a bond or token, with their words in the log."""
LOG_KEPT: Final = 4_000
"""Number of recent records that the event filter can search."""
NEWS_KEPT: Final = 1_000
"""Number of recent important records, which the event log shows when it has no filter."""


class ViewModel:
    """Votes, blocks and events accumulated from one execution's trace."""

    def __init__(self, info: RunInfo, log: RequestLog, context: CheckContext) -> None:
        self.info = info
        self.history: Final = log.history
        self._duplicates: Final = log.copies
        """The positions in the chain of requests that repeat an earlier one."""
        self._requests: Final = log
        self._plan: Final = context.plan
        self._licences: Final = LicenceChanges()
        self._announced = 0
        """The number of changes of the validator set that have been logged so far."""
        self.settings_changes_us: Final[list[int]] = []
        """The times at which new consensus settings took effect."""
        self.catching_up: set[NodeId] = set()
        """The admitted validators that can't vote yet."""
        self.candidates: Final = log.candidates
        """The nodes that have applied for the validator set, and follow the chain meanwhile."""
        self.ballots: Final = Ballots(log.history, context)
        self.blocks: Final[deque[BlockRow]] = deque(maxlen=BLOCKS_KEPT)
        self.height: Sequence = 0
        """Height of the highest block that an honest node has executed."""
        self.accused: Final[dict[tuple[NodeId, str], None]] = {}
        """An ordered set of (validator, kind of misbehaviour) that honest nodes have proved."""
        self.violated: Final[dict[str, None]] = {}
        """An ordered set of the names of the violated checks."""
        self.stable: Sequence = 0
        """The height of the newest stable checkpoint."""
        self.money: Final = Money(info.opening)
        self.subjects: Final = (
            Subjects.of(context.genesis) if context.genesis else Subjects(Units())
        )
        self.log: Final[deque[Record]] = deque(maxlen=LOG_KEPT)
        """The most recent records of all kinds."""
        self.news: Final[deque[Record]] = deque(maxlen=NEWS_KEPT)
        """The most recent important records."""
        self.receipts: Final[deque[notices.Business]] = deque(maxlen=NEWS_KEPT)
        self.milestones: Final[list[Accused | notices.Notice]] = []
        """The first proof against each validator, changes of members or settings, and halts."""
        self.doubted: Sequence = 0
        """Tells the panels when to look for shortfalls in the vaults that back commodity tokens. It
        is 0 until a vault may have reported one, and then the height of the last stock report."""
        self.notable: Final[list[int]] = []
        """Times of faults, view changes, proofs of misbehaviour and market events, in order."""
        self.highlights: Final[dict[int, str]] = {}
        """The names of notable events, by time."""
        self.log_entries = self.executions = 0
        """Counters of log entries and executions, used as panel cache keys."""
        self.readers: Final[dict[type[Record], Callable[[Any], None]]] = {
            Signed: self.ballots.on_signed,
            Reached: self._on_reached,
            Executed: self._on_executed,
            TimerExpired: self._log,
            trace.Final: self._log,
            FaultChanged: self._mark_notable,
            NodeChanged: self._on_node,
            trace.Moved: self._mark_notable,
            trace.Routed: self._on_route,
            Accused: self._on_accused,
        }
        """The handler for each record type; records must arrive in trace order."""

    def on_record(self, record: Record) -> None:
        """Updates the dashboard's data from one trace record, according to the record's type."""
        self.readers[type(record)](record)

    @property
    def committee(self) -> Committee:
        """The committee of the newest epoch that an honest node has entered."""
        return self.history.epochs.of(max(self.history.entered))

    @property
    def view_changes(self) -> list[ViewChange]:
        return list(self.history.view_changes.values())

    def events(self) -> list[Record]:
        """All records that the filter can find, in order. ``news`` reaches back the furthest."""
        records = [*self.log, *self.receipts]
        # Add the news that the other two queues have already dropped.
        for record in self.news:
            queue = self.receipts if isinstance(record, notices.Business) else self.log
            first_us = queue[0].at_us
            if record.at_us < first_us or (record.at_us == first_us and record not in queue):
                records.append(record)
        return sorted(records, key=lambda record: record.at_us)

    # Views and blocks

    def _on_reached(self, record: Reached) -> None:
        event = record.event
        self._log(record)
        if event in MILESTONES:
            self.ballots.on_milestone(record)
        elif event in ("view-change-started", "new-view-entered"):
            self._on_view(record)
        elif event == "epoch-entered":
            self._on_epoch(record)
        elif event == "checkpoint-stable":
            if record.sequence > self.stable:
                self.stable = record.sequence
                if not self.info.has_market:
                    self.news.append(record)
        elif event != trace.STILL_DIVERGED:
            self._mark_notable(record)

    def _on_view(self, record: Reached) -> None:
        """Logs a view change; only its first request and first completion are marked important."""
        is_entered = record.event == "new-view-entered"
        change = self.history.change_of(record)
        if change is not None:
            nodes_so_far = change.entered if is_entered else change.callers
            if nodes_so_far == {record.node}:
                self._mark_notable(record)
            else:
                self.news.append(record)

    def _on_epoch(self, record: Reached) -> None:
        """Logs a new validator set or new settings when the first node enters their epoch, and each
        newcomer that has caught up."""
        for retuning in settings_changes(self.history):
            if retuning.at_us is not None and retuning.at_us not in self.settings_changes_us:
                self.settings_changes_us.append(retuning.at_us)
                self.milestones.append(notices.settings_notice(retuning))
                self._mark_notable(self.milestones[-1])
        changes = list(reconfigurations(self.history))
        for change in changes[self._announced :]:
            self.milestones.append(notices.membership_notice(change, self.info))
            self._mark_notable(self.milestones[-1])
        self._announced = len(changes)
        behind: set[NodeId] = set()
        for change in changes:
            behind = behind.difference(change.left).union(change.not_caught_up or ())
        if record.node in self.catching_up - behind and record.node in self.committee:
            self._mark_notable(notices.Notice(record.at_us, record.node, "has caught up"))
        self.catching_up = behind

    def _announce_licences(self, at_us: int, block: Block) -> None:
        """Logs a block's changes of licence. If a change takes several transactions, the entry for
        the latest one replaces the entry for the one before."""
        for receipt, body in licence_steps(block):
            index = self._requests.step_of(block.batch.requests[receipt.index].digest)
            step = None if index is None else self._plan[index]
            stage = self._licences.add(at_us, receipt, body, step)
            if stage and (outdated := notices.licence_notice(stage, self.info)) in self.news:
                self.news.remove(outdated)
            self._mark_notable(notices.licence_notice(self._licences.changes[-1], self.info))

    def _on_executed(self, record: Executed) -> None:
        self.executions += 1
        self.ballots.on_executed(record)
        if (
            record.sequence > self.height
            and self.history.is_honest(record.node)
            and not record.replayed
        ):
            self._on_block(record)

    def _on_block(self, record: Executed) -> None:
        self.height = record.sequence
        block = record.block
        view = refused = 0
        if block is not None:
            view = block.certificate.view
            refused = count_refusals(block, self._duplicates)
            self.money.on_block(block, self._duplicates)
            self.subjects.learn_block(block)
            self._keep_receipts(record.at_us, block)
            self._announce_licences(record.at_us, block)
            self._follow_tokens(record.at_us, block)
            if name := highlights.notable_event_in(block, self.money.issued):
                self._highlight(record.at_us, name)
        row = BlockRow(
            record.sequence,
            record.at_us,
            view,
            record.header_hash,
            record.transactions,
            refused,
            record.node,
            block,
        )
        self.blocks.append(row)
        self._log(record)

    def _follow_tokens(self, at_us: int, block: Block) -> None:
        """Notes a block's trading halts, and the vault statements that may report a shortfall."""
        for receipt in block.receipts:
            if receipt.type in HALTS and receipt.code == OK:
                series = dict(receipt.data)["series"]
                text = f"{series} {HALTS[receipt.type]}"
                body = decode_body(block.batch.requests[receipt.index].operation)
                if isinstance(body, SeriesHalt) and body.redemptions == "stop":
                    text += ", also for redemptions"
                self.milestones.append(notices.Notice(at_us, "", text, series))
            # The ledger accepts an attestation only if the stock suffices, so it is no shortfall.
            is_covered = (receipt.type, receipt.code) == ("VAULT_ATTEST", OK)
            if receipt.type in STATEMENT_TYPES and (self.doubted or not is_covered):
                self.doubted = self.height

    def _keep_receipts(self, at_us: int, block: Block) -> None:
        """Keeps the receipts that the event log can show. Refusals are also important news."""
        for receipt in all_receipts(block):
            # A receipt without a client is of the ledger's own action, such as an expiry.
            if not receipt.client:
                self.receipts.append(notices.Business(at_us, "", receipt))
            elif (receipt.type, receipt.code) == ("PRICE_FIX", E_DUP):
                continue  # Harmless: the day's price was fixed already, and the issue uses that.
            elif receipt.postings or receipt.code != OK or limit_lapses(receipt.data):
                operation = block.batch.requests[receipt.index].operation
                # A probe is an empty transaction that only tests the network.
                if operation != PROBE and (receipt.height, receipt.index) not in self._duplicates:
                    self.receipts.append(notices.Business(at_us, "", receipt, operation))
                    if receipt.code != OK:
                        self.news.append(self.receipts[-1])

    # Faults and violations

    def _on_node(self, record: NodeChanged) -> None:
        if record.at_us or record.state != "up":  # skip the initial boot
            self._log(record)
            self.news.append(record)

    def _on_route(self, record: trace.Routed) -> None:
        if record.at_us:  # skip the first choice, at boot
            self._log(record)

    def _on_accused(self, record: Accused) -> None:
        self._log(record)
        key = (record.culprit, record.kind)
        if self.history.is_honest(record.node) and key not in self.accused:
            if all(culprit != record.culprit for culprit, _ in self.accused):
                self.milestones.append(record)
            self.accused[key] = None
            self.news.append(record)
            self.notable.append(record.at_us)

    def on_violation(self, record: Violation) -> None:
        """Logs the first violation of each property."""
        if record.check not in self.violated:
            self.violated[record.check] = None
            self._mark_notable(record)

    def _log(self, record: Record) -> None:
        self.log_entries += 1
        self.log.append(record)

    def _mark_notable(self, record: Record) -> None:
        """Logs a trace record as important, so that the user can jump to its time."""
        if not self.log or self.log[-1] is not record:
            self._log(record)
        self.news.append(record)
        self._highlight(record.at_us, highlights.notable_event_of(record))

    def _highlight(self, at_us: int, name: str) -> None:
        if name:
            self.highlights[at_us] = name
        if not self.notable or self.notable[-1] != at_us:
            self.notable.append(at_us)
