"""One client, whose validators a test plays by hand."""

import datetime
from typing import Any

from consensus.checkpoint_state import CheckpointState
from consensus.crypto import FastScheme
from consensus.effects import Effect
from consensus.events import Receive, Submit
from consensus.messages import CertifiedState, Checkpoint, Reply, StateProof, signed
from consensus.parameters import DEFAULT_LIMITS, Limits
from consensus.protocol import Parameters
from consensus.types import Member
from nodes.chain_spec import ChainSpec
from nodes.client import Client
from nodes.ledger.genesis import Genesis, Policies, Seat

RETRY_US = 1_000_000


class Bench:
    """A client, the validators' signers, and a clock."""

    def __init__(
        self,
        n: int = 4,
        window: int = 8,
        keepers: tuple[str, ...] = (),
        limits: Limits = DEFAULT_LIMITS,
    ) -> None:
        scheme = self.scheme = FastScheme()
        self.names = tuple(f"v{index}" for index in range(n))
        self.signers = {name: scheme.signer(name.encode().ljust(32)) for name in self.names}
        self.own = scheme.signer(b"own".ljust(32))
        self.other = scheme.signer(b"other".ljust(32))
        genesis = Genesis(
            chain="test",
            validators=tuple(
                Seat(id=name, public_key=self.signers[name].public_key) for name in self.names
            ),
            parties=(),
            first_business_day=datetime.date(2026, 1, 5),
            policies=Policies(request_window=window),
        )
        self.chain = genesis.hash
        self.spec = ChainSpec(
            genesis=genesis,
            verifier=scheme.verifier(),
            parameters=Parameters(request_timeout_us=RETRY_US, limits=limits),
            directory=keepers,
        )
        self.client = Client("sbp.desk", "sbp", self.spec, self.own, {"mof": self.other})

    def submit(self, now_us: int = 0, *cosigners: str) -> list[Effect]:
        return self.client.handle(Submit(now_us, b"operation", cosigners))

    def reply(self, sender: str = "v0", by: str = "", **changes: Any) -> Reply:
        """A reply to request 1, signed by ``by`` (or the sender)."""
        fields = {"view": 0, "client": "sbp", "number": 1, "result": b"ok", **changes}
        chain, epoch = fields.pop("chain", self.chain), fields.pop("epoch", 0)
        return signed(Reply(chain, epoch, sender, **fields), self.signers[by or sender])

    def receive(self, *replies: Any, now_us: int = 10) -> list[Effect]:
        return [e for reply in replies for e in self.client.handle(Receive(now_us, reply))]


def only(effects: list[Effect], kind: type[Any]) -> list[Any]:
    return [effect for effect in effects if type(effect) is kind]


def next_committee(bench: Bench, by: tuple[str, ...] = ("v0", "v1", "v2")) -> StateProof:
    """Epoch 1: v4 takes the place of v0; signed by ``by`` of epoch 0."""
    bench.signers["v4"] = bench.scheme.signer(b"v4".ljust(32))
    members = tuple(Member(n, bench.signers[n].public_key) for n in ("v1", "v2", "v3", "v4"))
    state = CheckpointState(6, b"h" * 32, b"r" * 32, 1, members)
    votes = [signed(Checkpoint(bench.chain, 0, n, 6, state.digest), bench.signers[n]) for n in by]
    proof = StateProof(bench.chain, 1, "v1", (CertifiedState(state, tuple(votes)),))
    return signed(proof, bench.signers["v1"])
