"""Generates small market days on which an authority's order falls into an outage or an attack, with
the suspect's payment just behind, and compares what a run says with its chain and its trace."""

from datetime import date, datetime, time, timedelta
from random import Random  # noqa: TID251 - seeded
from typing import Any, NamedTuple

from chainsim.trace import records
from nodes.ledger import transactions as tx
from tests.properties.attacks import Trial

Table = dict[str, Any]
DAY = date(2027, 6, 7)
BANKS = ("alder", "birch", "cedar")
ORDERS = {
    "freeze": ("FREEZE", {"account": "elm/cash", "order": "o1"}),
    "partial": ("FREEZE", {"account": "elm/cash", "amount": "8500.00 EUR", "order": "o1"}),
    "bar": ("PARTY_BAR", {"party": "elm", "order": "o1"}),
    "suspension": ("LICENCE_SET", {"party": "elm", "state": "SUSPENDED"}),
    "claim": ("CLAIM_REVOKE", {"subject": "elm", "topic": "identity"}),
    "pause": ("PAUSE", {}),
    "seizure": (
        "FORCED_TRANSFER",
        {"source": "elm/cash", "target": "alder/cash", "amount": "8500.00 EUR", "order": "o1"},
    ),
}


def at(seconds: float) -> datetime:
    """A time after the opening."""
    return datetime.combine(DAY, time(9)) + timedelta(seconds=seconds)


def order(seconds: float, kind: str = "freeze") -> Table:
    """An order of fsa against elm."""
    type_, body = ORDERS[kind]
    cosigners = ["cb"] if kind in ("pause", "seizure") else []
    return {"at": at(seconds), "from": "fsa", "tx": type_, "body": body, "cosigners": cosigners}


def payment(seconds: float, payer: str, payee: str, euros: int, type_: str = "TRANSFER") -> Table:
    body = {"source": f"{payer}/cash", "target": f"{payee}/cash", "amount": f"{euros}.00 EUR"}
    return {"at": at(seconds), "from": payer, "tx": type_, "body": body}


def attack(behaviour: str, nodes: list[str], *types: str) -> Table:
    return {
        "kind": "byzantine",
        "behaviour": behaviour,
        "nodes": nodes,
        "transactions": list(types),
    }


def market(steps: list[Table], faults: list[Table], protocol: str = "pbft") -> Table:
    """The first three minutes of a day of three banks and the exchange elm, each with 9,000 EUR."""
    return {
        "schema": 6,
        "name": "order-day",
        "duration": at(180),
        "calendar": {"start": DAY, "day": "24h", "hours": "09:00-17:00"},
        "consensus": {"protocol": protocol, "signatures": "fast"},
        "network": {"latency": {"kind": "constant", "value": "15ms"}},
        "validators": 4,
        "expect": {"beside": "undisturbed", "safety": "ignore", "liveness": "ignore"},
        "faults": [{"at": at(20)} | fault for fault in faults],
        "genesis": {
            "include": "none",
            "currencies": ["EUR"],
            "parties": [
                {"id": "cb", "role": "central-bank"},
                {"id": "fsa", "role": "licensor"},
                {"id": "elm", "role": "exchange", "licence": "LICENSED"},
                *({"id": bank, "role": "bank"} for bank in BANKS),
            ],
            "accounts": [
                {"id": f"{firm}/cash", "owner": firm, "balance": ["9000.00 EUR"]}
                for firm in (*BANKS, "elm")
            ],
        },
        "workload": [{"kind": "days"}, {"kind": "script", "steps": steps}],
    }


def order_day(seed: int) -> Table:
    """The scenario of a seed. Every payment is funded, so only the order can stop one."""
    draw = Random(seed)
    start = draw.randint(22, 35)
    steps = [order(start, draw.choice(list(ORDERS)))]
    types = ("TRANSFER", "TRANSFER", "PAYMENT_QUEUE")
    # The amounts differ, so that they identify the payments in both chains.
    for euros in draw.sample(range(1000, 4000), draw.randint(1, 2)):
        behind = start + draw.choice((0.5, 1, 3, 10))
        steps.append(payment(behind, "elm", draw.choice(BANKS), euros, draw.choice(types)))
    for euros in draw.sample(range(1, 100), draw.randint(0, 8)):
        steps.append(
            payment(draw.randint(5, 150), *draw.sample(BANKS, 2), euros, draw.choice(types))
        )
    pair = draw.sample(["v0", "v1", "v2", "v3"], 2)
    outages = [
        {"kind": draw.choice(("crash", "pause", "isolate")), "nodes": nodes}
        for nodes in (pair, pair, ["v0"], ["fsa"])
    ]
    aim = steps[0]["tx"]
    attacks = [
        attack("veto", pair, aim),
        attack("veto", ["v0", "v1"], aim),
        attack("censor", ["v0"], aim),
    ]
    first = draw.choice(outages + attacks)
    faults = [first | {"for": f"{draw.randint(20, 90)}s"}]
    if first in attacks and draw.random() < 0.5:
        faults.append(draw.choice(outages) | {"at": at(draw.randint(21, 90)), "for": "20s"})
    return market(steps, faults, draw.choice(("pbft", "qbft"))) | {"seed": seed}


def run(day: Table) -> Trial:
    return Trial(day, lambda _recorder: None)


def settled(trial: Trial) -> set[int]:
    """The amounts of the transfers and queued payments that a run's chain has settled."""
    amounts = set()
    for block in trial.result.chain:
        for request, receipt in zip(block.batch.requests, block.receipts, strict=True):
            if (receipt.type, receipt.code) == ("TRANSFER", "OK"):
                amounts.add(tx.decode(request.operation).body.amount.amount)
        for receipt in block.system_receipts:
            if receipt.type == "PAYMENT_SETTLE":
                amounts.add(int(dict(receipt.data)["amount"]))
    return amounts


class Findings(NamedTuple):
    escaped: int
    outages: int
    broken: list[str]


def examine(seed: int) -> Findings:
    """Run the day of a seed with and without its faults, and judge it by each relation."""
    day = order_day(seed)
    finals: list[records.Final] = []
    trial = Trial(day, lambda recorder: recorder.subscribe(records.Final, finals.append))
    summary = trial.summary
    broken = [it.name for it in trial.result.checks if not it.ok and it.kind != "liveness"]

    escaped = sum(settled(trial) - settled(run(day | {"faults": [], "expect": {}})))
    if summary.figures["value_escaped"] != escaped:
        broken.append(f"{escaped} escaped, not {summary.figures['value_escaped']}")
    if summary.money.impacts[0].escaped_at_least:
        broken.append("a payment waited for an unannounced order")

    outages = summary.service.outages()
    for outage in outages:
        for final in finals:
            if outage.from_us < final.at_us - final.latency_us and final.at_us < outage.until_us:
                broken.append(f"{final.node} was served at {final.at_us} in: {outage.explanation}")
    return Findings(escaped, len(outages), broken)
