"""Follows the validators whose ledgers the fault ``diverge`` has corrupted.

That fault makes a validator miscalculate a block. The run's chain has only the correct blocks, so
the wrong ones are collected here, for ``finder`` to show as a branch of a fork.

For each wrong block, the trace has a ``Diverged`` record, and then the usual ``Executed`` or
``Installed`` record. The usual record alone thus means that the validator is correct again.
"""

from typing import Final

from msgspec.structs import replace

from chainsim.results.values.highlights import Divergence
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Diverged, Executed, Installed, Reached
from consensus.causes import Cause, parse_cause
from consensus.types import Digest, NodeId


class Divergences:
    """Collects the wrong blocks of a run, and what became of each validator that held one."""

    def __init__(self) -> None:
        self.blocks: Final[dict[Digest, Diverged]] = {}
        """The first record of each wrong block, by its hash."""
        self.tips: Final[dict[NodeId, Diverged]] = {}
        """The last block of each validator whose ledger is wrong."""
        self.lines: Final[dict[NodeId, Divergence]] = {}
        """For each validator, when its first divergence began, was noticed and ended."""
        self._announced: NodeId = ""
        """The validator whose ``Diverged`` record has just come, and whose usual record follows."""

    def listen(self, recorder: Recorder) -> None:
        recorder.subscribe(Diverged, self._on_diverged)
        recorder.subscribe(Reached, self._on_halt, ("halted",))
        recorder.subscribe(Executed, self._on_block)
        recorder.subscribe(Installed, self._on_block)

    def _on_diverged(self, record: Diverged) -> None:
        node, header = record.node, record.block.header
        self.blocks.setdefault(header.hash, record)
        self.tips[node] = record
        self._announced = node
        summary = self.lines.get(node) or Divergence(
            node=node, at_us=record.at_us, height=record.since, account=record.account
        )
        self.lines[node] = replace(summary, replaced_us=None)

    def _on_halt(self, record: Reached) -> None:
        summary = self.lines.get(record.node)
        if summary and summary.noticed_us is None and parse_cause(record.cause) is Cause.DIVERGED:
            self.lines[record.node] = replace(summary, noticed_us=record.at_us)

    def _on_block(self, record: Executed | Installed) -> None:
        tip = self.tips.get(record.node)
        if tip is not None and record.node != self._announced:
            del self.tips[record.node]
            self.lines[record.node] = replace(self.lines[record.node], replaced_us=record.at_us)
        self._announced = ""
