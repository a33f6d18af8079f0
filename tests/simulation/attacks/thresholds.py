"""Lets coalitions try each goal at its threshold and just below it.

The thresholds here are literal, and success is read from the honest validators' ledgers and from
the results that clients accepted. So neither relies on the attackers or on chainsim's arithmetic.
"""

from collections.abc import Iterator
from itertools import product
from typing import Any, NamedTuple

import chainsim
from chainsim.runs.build import build
from chainsim.trace.records import Executed, Final

SIZES = (4, 5, 6, 7, 8, 9, 10, 11, 12, 13)
BLOCKING = (2, 2, 3, 3, 3, 4, 4, 4, 5, 5)
LEADING = (2, 2, 2, 3, 3, 3, 4, 4, 4, 5)
OVERLAP = (2, 3, 2, 3, 4, 3, 4, 5, 4, 5)
QUORUM = (3, 4, 4, 5, 6, 6, 7, 8, 8, 9)
THRESHOLDS = {
    "silence": (BLOCKING, BLOCKING),
    "veto-all": (LEADING, BLOCKING),
    "veto-one": (LEADING, BLOCKING),
    "spend-twice": (OVERLAP, OVERLAP),
    "fake": (LEADING, BLOCKING),
    "fake-quorum": (QUORUM, QUORUM),
    "fake-entry": ((1,) * 10, (1,) * 10),
    "stay": ((1, *LEADING[1:]), (1, *BLOCKING[1:])),
}
"""For each goal and each of ``SIZES``: the members from which it is possible, and certain."""

CITIES = ("dubai", "singapore", "karachi", "islamabad", "london")
BANKS = ("payer", "north", "south", "bystander", "shop")
WATCH_US = 120_000_000
"""Long enough to replace four dishonest leaders in a row, with doubling time-outs."""


class Attempt(NamedTuple):
    """One coalition's attempt at a goal."""

    goal: str
    protocol: str
    n: int
    count: int
    placement: str
    """Whether the members lead ``first``, or are ``scattered`` and never the first leader."""
    seed: int = 1

    @property
    def expected(self) -> str:
        possible, certain = (row[SIZES.index(self.n)] for row in THRESHOLDS[self.goal])
        if self.count >= certain:
            return "certain"
        return "possible" if self.count >= possible else "impossible"

    @property
    def members(self) -> list[str]:
        if self.placement == "first":
            return [f"v{place}" for place in range(self.count)]
        last = self.n - 1
        return [f"v{last - place * last // self.count}" for place in range(self.count)]


def attempts(first_seed: int) -> Iterator[Attempt]:
    """All attempts from one member too few up to certainty, each with its own seed."""
    seed = first_seed
    for goal, protocol, n in product(THRESHOLDS, ("pbft", "qbft"), SIZES):
        possible, certain = (row[SIZES.index(n)] for row in THRESHOLDS[goal])
        for count in range(max(1, possible - 1), certain + 1):
            for placement in ("first", "scattered"):
                yield Attempt(goal, protocol, n, count, placement, seed)
                seed += 1


def payment(at: str, payer: str, payee: str) -> dict[str, Any]:
    """A step that pays all the money with which a bank starts."""
    body = {"source": f"{payer}/cash", "target": f"{payee}/cash", "amount": "1000.00 PKR"}
    return {"at": at, "from": payer, "tx": "TRANSFER", "body": body, "wait": False}


def document_of(attempt: Attempt) -> dict[str, Any]:
    """The scenario: the payer pays at 3 s, and a bystander at 20 s."""
    goal, members = attempt.goal, attempt.members
    parties: list[dict[str, Any]] = [{"id": bank, "role": "bank"} for bank in BANKS]
    steps = [payment("3s", "payer", "north"), payment("20s", "bystander", "shop")]
    attack: dict[str, Any] = {"kind": "byzantine", "nodes": members, "behaviour": "veto"}
    faults = [attack]
    if goal not in ("silence", "veto-all"):
        attack |= {"clients": ["payer"], "transactions": ["TRANSFER"]}
    if goal == "silence":
        attack["behaviour"] = "silent"
    elif goal == "spend-twice":
        attack["behaviour"] = "spend-twice"
        steps.insert(1, payment("3s", "payer", "south"))
    elif goal.startswith("fake"):
        attack["behaviour"] = "fake-payment"
    elif goal == "stay":
        del steps[0]
        faults.append({"kind": "remove-validator", "node": members[0], "at": "3s"})
    if goal == "fake-entry":
        parties[0]["via"] = [members[0]]
    return {
        "schema": 6,
        "name": "threshold",
        "seed": attempt.seed,
        "duration": "10m",
        "consensus": {
            "protocol": attempt.protocol,
            "signatures": "fast",
            "checkpoint_interval": 2,  # a removal fills the window with empty blocks
            "window": 4,
        },
        "clients": {"replies": "quorum"} if goal == "fake-quorum" else {},
        "network": {"latency": "pakistan-gulf"},
        "validators": [
            {"id": f"v{place}", "city": CITIES[(place + attempt.seed) % len(CITIES)]}
            for place in range(attempt.n)
        ],
        "genesis": {
            "include": "none",
            "currencies": ["PKR"],
            "parties": parties,
            "accounts": [
                {"id": f"{bank}/cash", "owner": bank, "balance": ["1000.00 PKR"]} for bank in BANKS
            ],
        },
        "workload": [{"kind": "script", "steps": steps}],
        "faults": faults,
        "expect": {"safety": "ignore", "liveness": "ignore"},
    }


def succeeds(attempt: Attempt, settings: dict[str, Any] | None = None) -> bool:
    """Whether the coalition reaches its goal; ``settings`` change the attempt's scenario."""
    simulation = build(chainsim.load(document_of(attempt), settings or {}), memoise=True)
    hosts = [host for host in simulation.world.validators if host.id not in attempt.members]
    paid: set[str] = set()
    is_deceived = False

    def honest() -> list[Any]:
        return [host.node for host in hosts if host.node is not None]

    def on_block(_: Executed) -> None:
        # A payment that was final counts, even if its validator later adopts another branch.
        for node, bank in product(honest(), BANKS):
            if node.ledger.balance(f"{bank}/cash", "PKR") > 1000_00:
                paid.add(bank)

    def on_result(record: Final) -> None:
        nonlocal is_deceived
        if record.node == "payer" and record.code == "OK" and "north" not in paid:
            is_deceived = True

    simulation.world.recorder.subscribe(Final, on_result)
    simulation.world.recorder.subscribe(Executed, on_block)
    simulation.run_before(WATCH_US)
    if attempt.goal in ("silence", "veto-all"):
        return "north" not in paid and "shop" not in paid
    if attempt.goal == "spend-twice":
        return "north" in paid and "south" in paid
    assert "shop" in paid, "other business must go on"
    if attempt.goal == "veto-one":
        return "north" not in paid
    if attempt.goal == "stay":
        return all(attempt.members[0] in node.committee for node in honest())
    # Too few members must not even deceive the payer for a time.
    return is_deceived and (attempt.expected == "impossible" or "north" not in paid)
