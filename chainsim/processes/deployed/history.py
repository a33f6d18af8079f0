"""Reads the trace of one deployed node, across restarts, as a single sequence of records.

A node, which is a validator or a client, writes one numbered trace file (a *journal*) each time it
starts. ``chainsim collect`` merges the histories of all nodes and checks them.

A kill or a power cut can lose the end of a journal, which is called a *break* here. The checks
would take the missing records for violations, so ``History`` makes up substitutes: for executed
blocks (``restore``), and for the results of a client's requests (``close_settled``). The caller
iterates ``records`` once to find the gaps, calls those methods, and then iterates it again.
"""

from collections.abc import Container, Iterable, Iterator, Mapping
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from chainsim.checks.context import NodeStatus
from chainsim.processes.deployed.driver import REPORT_US, STEP_US
from chainsim.processes.deployed.folder import Folder, Unusable
from chainsim.processes.frames import InvalidFrame
from chainsim.processes.journal import Access, Entry, Reader, Report, Snapshot, Traffic
from chainsim.simulation.effect_records import RECORDS
from chainsim.trace import records
from chainsim.trace.records import Executed, Installed, NodeChanged, Offered, Record, Submitted
from consensus.types import NodeId
from nodes.block import Block
from nodes.effects import BlockExecuted

SILENT_US: Final = 3 * REPORT_US
"""A process that records nothing for this long counts as paused or down."""
NOT_RECORDED: Final = "not-recorded"
"""The reason in a made-up ``Refused`` record, which closes a request whose real result was lost."""


class History:
    """The trace of one node, as far as it was written when this object was created. Attributes such
    as ``height`` and ``traffic`` are filled in while ``records`` is iterated."""

    def __init__(self, folder: Folder, node: NodeId) -> None:
        self.folder: Final = folder
        self.node: Final = node
        sizes = {path: path.stat().st_size for path in folder.journals(node)}
        self.journals: Final = {path: size for path, size in sizes.items() if size}
        """The size of each journal that is not empty."""
        self.is_complete: Final = all(int(path.stem) == n for n, path in enumerate(sizes, 1))
        """Whether no journal before the last one is missing."""
        self._last_journal: Final = max(sizes, default=None)
        self._all_journals: Final = frozenset(sizes)
        self._clean: Final[set[Path]] = set()
        """The journals that end with a shutdown."""
        self._unanswered: Final[dict[int, Path]] = {}
        """For each request without a result: the last journal in which it was sent."""
        self.lost_results: dict[int, Path] = {}
        """The part of ``_unanswered`` for which ``records`` adds a ``NOT_RECORDED`` refusal."""
        self.after_break: Final[dict[int, int]] = {}
        """The requests that first appear in a journal after a break, and so may have been sent
        before: request number -> the time at which that journal starts."""
        self.last_us = -(1 << 62)  # the time of the latest record; far in the past before the first
        self.height = 0
        self.status = NodeStatus(up=True, view=0, active=True, executed=0)
        self.snapshot: Snapshot | None = None
        """The node's state at the shutdown that ends the journal read last. None if that journal
        has no shutdown, because the process was killed or still runs."""
        self.access: Access | None = None
        """The keys that may connect to the node, from the journal read last; None in old traces."""
        self.traffic = Traffic()
        self.unrecorded: Final[dict[Path, range]] = {}
        """Journal -> the heights that the node loaded from its disk at that start, although no
        earlier journal records their execution."""
        self._lost_blocks: Mapping[int, Block] = {}
        self._stored_height = 0

    def restore(self, blocks: Mapping[int, Block], stored_height: int) -> None:
        """Supplies ``blocks``, from which ``records`` rebuilds executions lost in a power cut.
        ``stored_height`` is the height on the node's disk. Iterate ``records`` once before this."""
        self._lost_blocks, self._stored_height = blocks, stored_height

    @property
    def breaks_off(self) -> bool:
        """Whether a trace file ends without a shutdown, as after a kill or a power cut."""
        return self._clean != self._all_journals

    def final_status(self) -> NodeStatus:
        """The validator's status at the end of its trace.

        Only a shutdown reports the status last. Otherwise records may follow the last report, so
        the height comes from those, and the time-out, which they may have changed, is unknown."""
        timeout_us = 0 if self.snapshot is None else self.status.request_timeout_us
        return replace(self.status, executed=self.height, request_timeout_us=timeout_us)

    def close_settled(self, executed: Container[int], unrecorded: Iterable[int]) -> None:
        """Fills ``lost_results`` with the requests that have ended without a result in the trace.

        ``executed`` has the numbers of this client's requests that are in the chain. Such a request
        has ended, unless the client's last journal shows a clean shutdown while it waited.

        ``unrecorded`` has the numbers that are in the chain, but in no trace. The client sends a
        request only after all earlier ones have ended, so every lower number has ended too."""
        latest = max(unrecorded, default=0)
        self.lost_results = {
            number: path
            for number, path in self._unanswered.items()
            if number < latest
            or (number in executed and not (path == self._last_journal and path in self._clean))
        }

    def gave_up(self, executed: Container[int]) -> bool:
        """Whether this client shut down cleanly while it waited for a request that never reached
        the chain. ``executed`` has the numbers of the requests that did."""
        return any(
            n not in executed and n not in self.lost_results and path in self._clean
            for n, path in self._unanswered.items()
        )

    def records(self) -> Iterator[Record]:
        """Yields records in time order, with a ``down`` record after each trace file. Requests that
        a client resent after a restart appear once. Raises ``Unusable``."""
        self.last_us, self.traffic = -(1 << 62), Traffic()
        # Request number -> time of its first submission; None once its result was yielded.
        sent_us: dict[int, int | None] = {}
        self.height, paths = 0, list(self.journals)
        for path, following in zip(paths, [*paths[1:], None], strict=False):
            start_us, is_after_break = None, self._follows_break(path)
            for record in self._journal_records(path, following):
                if start_us is None:
                    start_us = record.at_us
                if isinstance(record, records.Final | records.Refused):
                    self._unanswered.pop(record.number, None)
                elif isinstance(record, NodeChanged) and record.state == "down":
                    for number in (n for n, last in self.lost_results.items() if last == path):
                        yield records.Refused(record.at_us, self.node, 0, number, NOT_RECORDED)
                elif isinstance(record, Submitted):
                    if sent_us.get(record.number, 0) is not None:
                        self._unanswered[record.number] = path
                    if record.number in sent_us:
                        continue
                    sent_us[record.number] = record.at_us
                    if is_after_break:
                        self.after_break[record.number] = start_us
                    yield Offered(record.at_us, self.node, len(sent_us))
                if not isinstance(record, records.Final):
                    yield record
                elif (since_us := sent_us.get(record.number)) is not None:
                    sent_us[record.number] = None
                    yield replace(record, latency_us=record.at_us - since_us)

    def _follows_break(self, path: Path) -> bool:
        """Whether the trace file before ``path`` is missing or ends without a shutdown."""
        before = path.with_stem(f"{int(path.stem) - 1:0{len(path.stem)}}")
        return int(path.stem) > 1 and before not in self._clean

    def last_request(self) -> Record | None:
        """Returns a client's most recent submission, result or refusal record."""
        kinds = (Submitted, records.Final, records.Refused)
        for path in reversed(self.journals):
            if matches := [entry for entry in self._entries(path) if isinstance(entry, kinds)]:
                return matches[-1]
        return None

    def _note_state(self, entry: Entry, path: Path) -> None:
        """Keeps the access keys, snapshot or status in an entry of the journal at ``path``."""
        if isinstance(entry, Access):
            self.access = entry
        elif isinstance(entry, Snapshot):
            self.snapshot = entry
            self._clean.add(path)
        elif isinstance(entry, Report) and self.node in entry.nodes:
            self.status = entry.nodes[self.node].status

    def _heights_lost_at_end(self, following: Path | None) -> range:
        """The heights lost from the end of the journal read last, as the next start or the disk
        shows them. ``following`` is the next journal, if there is one."""
        if following is not None:
            return self.unrecorded.get(following, range(0))
        if self.snapshot is None:
            return range(self.height + 1, self._stored_height + 1)
        return range(0)

    def _rebuilt_executions(self, heights: range) -> Iterator[Record]:
        """Yields an execution record for each block at ``heights`` that ``restore`` supplied."""
        for block in filter(None, map(self._lost_blocks.get, heights)):
            self.last_us = max(self.last_us, block.header.time_us)
            self.height = block.header.height
            yield RECORDS[BlockExecuted](self.last_us, self.node, BlockExecuted(block))

    def _journal_records(self, path: Path, following: Path | None) -> Iterator[Record]:
        """Yields one journal's records, and the rebuilt ones that it lost. ``following`` is the
        next journal, if there is one. The times of the records never decrease."""
        # The process's own clock stops while the machine sleeps. ``ahead_us`` is how far the wall
        # clock has jumped ahead of it, and is added to each record's time.
        ahead_us, traffic, is_up = 0, Traffic(), False
        previous_height, is_first = self.height, self.last_us < -(1 << 61)
        self.snapshot, self.access, self.height = None, None, 0
        if is_first and self._lost_blocks and path in self.unrecorded:
            # All earlier journals are lost, so make up a start that executed their blocks.
            yield NodeChanged(0, self.node, "up")
            yield from self._rebuilt_executions(self.unrecorded[path])
            yield NodeChanged(self.last_us, self.node, "down")
        for entry in self._entries(path):
            self._note_state(entry, path)
            if isinstance(entry, Report):
                if entry.clock_us - entry.at_us > ahead_us + STEP_US:
                    ahead_us = entry.clock_us - entry.at_us
                if entry.traffic is not None:
                    traffic = entry.traffic
            elif not isinstance(entry, Record):
                continue
            at_us = max(self.last_us, entry.at_us + ahead_us)
            if is_up and at_us - self.last_us > SILENT_US:
                yield NodeChanged(self.last_us, self.node, "paused")
                yield NodeChanged(at_us, self.node, "resumed")
            self.last_us, is_up = at_us, True
            if isinstance(entry, Executed | Installed):
                self.height = entry.sequence
                if entry.replayed and entry.sequence > previous_height and not self._lost_blocks:
                    self.unrecorded[path] = range(previous_height + 1, entry.sequence + 1)
            if isinstance(entry, Record):
                yield replace(entry, at_us=at_us)
        self.traffic += traffic
        if is_up:
            yield from self._rebuilt_executions(self._heights_lost_at_end(following))
            yield NodeChanged(self.last_us, self.node, "down")

    def _entries(self, path: Path) -> Iterator[Entry]:
        try:
            for entry in Reader(path, self.folder.spec.declared).more(self.journals[path]):
                if isinstance(entry, Record) and entry.node != self.node:
                    raise InvalidFrame(f"it contains a record of another node, {entry.node}")
                yield entry
        except InvalidFrame as error:
            raise Unusable(f"{path} is damaged ({error}): copy it again, or remove it") from None
