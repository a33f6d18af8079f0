"""The PBFT test bench with QBFT replicas, and builders of signed QBFT messages."""

from collections.abc import Iterable
from typing import Any

import msgspec

from consensus.messages import Batch, Message, Request, signed
from consensus.qbft.messages import Prepare, Proposal, RoundChange
from consensus.qbft.replica import Replica
from tests.unit.pbft import bench
from tests.unit.pbft.bench import CHAIN, Host

SECOND = 1_000_000
TYPES = ("proposal", "prepare", "commit", "round-change")


class Once(Host):
    """A host whose pool refuses already executed requests, as a ledger would."""

    def is_open(self, request: Request) -> bool:
        executed = (r.digest for block in self.blocks for r in block.batch.requests)
        return request.digest not in executed


class Bench(bench.Bench):
    """n QBFT replicas, with clients that send to all of them."""

    host_type = Once
    maker = Replica

    def submit(self, number: int, client: str = "c0", to: str | None = "all") -> Request:
        """Send a request to everybody, as clients do (rule 3)."""
        return super().submit(number, client, to)

    def decide(self, *numbers: int) -> None:
        """One block for each request."""
        for number in numbers:
            self.submit(number)
            self.run_for(150_000)

    def block(self, *numbers: int, by: str = "r0", time_us: int = 0) -> Batch:
        """A block of these requests."""
        return Batch(time_us, tuple(self.request(number) for number in numbers), by)

    def proposal(self, batch: Batch, view: int = 0, height: int = 1, **fields: Any) -> Proposal:
        """A proposal signed by ``sender`` (default: that round's proposer at height 1)."""
        sender = fields.pop("sender", f"r{view % self.committee.n}")
        message = Proposal(CHAIN, 0, sender, view, height, batch.digest, batch=batch, **fields)
        return signed(message, self.signers[sender])

    def prepares(self, batch: Batch, senders: Iterable[str], view: int = 0) -> tuple[Prepare, ...]:
        """PREPAREs for a block at height 1."""
        return tuple(self.vote(Prepare, sender, batch, view) for sender in senders)

    def vote(self, kind: type[Any], sender: str, batch: Batch, view: int = 0) -> Any:
        """A vote for a block at height 1."""
        return signed(kind(CHAIN, 0, sender, view, 1, batch.digest), self.signers[sender])

    def change(
        self,
        sender: str,
        view: int,
        batch: Batch | None = None,
        prepared_view: int = 0,
        prepares: tuple[Prepare, ...] = (),
    ) -> RoundChange:
        """A ROUND-CHANGE at height 1, with ``batch`` (if any) prepared in ``prepared_view``."""
        message = RoundChange(CHAIN, 0, sender, view, 1)
        if batch is not None:
            message = msgspec.structs.replace(
                message,
                prepared_view=prepared_view,
                prepared_digest=batch.digest,
                batch=batch,
                prepares=prepares,
            )
        return signed(message, self.signers[sender])


def said(host: Host, message: Message, kind: type[Message] | None = None) -> list[Any]:
    """The messages, optionally of one type, that ``host`` broadcasts in response to ``message``."""
    answers = [e.message for e in host.receive(message) if isinstance(e, bench.Broadcast)]
    return [answer for answer in answers if kind is None or isinstance(answer, kind)]
