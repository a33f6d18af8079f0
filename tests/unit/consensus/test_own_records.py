"""A protocol with records of its own in its vote log gets them back when it boots."""

import msgspec

from chainsim.examples.two_phase import TwoPhase
from chainsim.testing import cluster
from consensus.declaring.lookup import declaration_of
from consensus.effects import Effect, Persist
from consensus.events import Boot, Event
from consensus.records import LogRecord


class Started(msgspec.Struct, frozen=True, tag="started"):
    """A log record of the replica's start number ``times``."""

    times: int


class Counting(TwoPhase):
    """A protocol that logs each of its starts."""

    LOG_RECORD = Started

    def handle(self, event: Event) -> list[Effect]:
        effects = super().handle(event)
        if isinstance(event, Boot):
            self.starts = (*event.log, Started(len(event.log) + 1))
            effects.append(Persist("log", self.starts[-1]))
        return effects


class Undeclared(Counting):
    """A protocol that writes custom records but declares PBFT's."""

    LOG_RECORD = LogRecord


def test_declared_custom_log_records_are_restored_at_boot() -> None:
    assert declaration_of("pbft").log_record is LogRecord
    c = cluster(n=4, protocol=Counting)
    c.run_for("1s")
    for _ in range(2):
        c.restart("r1")
        c.run_for("1s")
    node = c._host("r1").node
    assert node is not None
    assert node.replica.starts == (Started(1), Started(2), Started(3))  # type: ignore[attr-defined]


def test_undeclared_log_records_stop_the_validator_at_boot() -> None:
    c = cluster(n=4, protocol=Undeclared)
    c.run_for("1s")
    c.restart("r1")
    c.run_for("1s")
    assert not c._host("r1").up
    causes = [getattr(record, "cause", "") for record in c.records]
    assert any("record 0 is of no kind that is known here" in cause for cause in causes)
