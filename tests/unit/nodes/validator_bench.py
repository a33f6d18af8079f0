"""Four whole validators, whose messages a test delivers."""

import datetime

from consensus.crypto import FastScheme
from consensus.encoding import digest_of, encode
from consensus.events import Boot
from consensus.messages import Batch, CertifiedBatch, Commit, CommitCertificate, Request, signed
from nodes.chain_spec import ChainSpec
from nodes.client import Client
from nodes.ledger.genesis import Genesis, Seat
from nodes.ledger.transactions import Transaction, body_of
from nodes.ledger.values.records import Party
from nodes.validator import Validator
from tests.unit.ledger.support import money

NAMES = ("r0", "r1", "r2", "r3")


class World:
    def __init__(self) -> None:
        scheme = FastScheme()
        self.keys = {n: scheme.signer(digest_of("k", n)) for n in (*NAMES, "c0", "eve")}
        self.genesis = Genesis(
            chain="test",
            validators=tuple(Seat(id=n, public_key=self.keys[n].public_key) for n in NAMES),
            parties=tuple(
                Party(id=n, role="sbp" if n == "c0" else "mof", public_key=self.keys[n].public_key)
                for n in ("c0", "eve")
            ),
            first_business_day=datetime.date(2026, 1, 5),
        )
        self.committee = self.genesis.committee
        self.verifier = scheme.verifier()
        self.spec = ChainSpec(genesis=self.genesis, verifier=self.verifier)
        self.validators = {n: Validator(n, self.spec, (self.keys[n],)) for n in NAMES}
        for v in self.validators.values():
            v.handle(Boot(0))
        self.client = Client("c0", "c0", self.spec, self.keys["c0"], {})

    def decided(self, n: int, batch: Batch) -> CertifiedBatch:
        commits = tuple(
            signed(Commit(self.genesis.hash, 0, i, 0, n, batch.digest), self.keys[i])
            for i in NAMES[:3]
        )
        cert = CommitCertificate(0, 0, n, batch.digest, commits)
        return signed(CertifiedBatch(self.genesis.hash, 0, "r0", n, batch, cert), self.keys["r0"])

    def request(self, who: str, number: int, op: bytes = b"op", key: str = "") -> Request:
        op = encode(
            Transaction(
                body_of(
                    "TRANSFER",
                    {"source": "a/main", "target": "b/main", "amount": money(1 + len(op))},
                ),
                0,
            )
        )
        signer = self.keys[key or who]
        return signed(Request(self.genesis.hash, 0, who, number, op, signer.public_key), signer)
