"""Checks the answers of ``chainsim attack`` against full runs of its files, and tries its remedies.

Success is read here from balances and blocks, without the code that judges the demonstrations.
"""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

from msgspec.structs import replace

import chainsim
from chainsim.runs.build import build
from chainsim.runs.follow_ups.needs import NOTHING
from chainsim.studies.attack.values import AttackFindings, GoalResult
from chainsim.trace.records import Executed, Final
from nodes.ledger.values.receipts import Receipt
from scenarios.schema import Scenario, Validator
from scenarios.support.rng import Stream
from tests.properties.sites import site_market


def generated(seed: int) -> Scenario:
    """A market with standby sites and 4 to 10 validators, some of them exchanges. Every
    third one keeps its entry nodes."""
    draw, market = Stream(seed, "attacked market"), site_market(seed)
    validators, parties = market["validators"], market["genesis"]["parties"]
    for number in range(draw.below(6)):
        city = draw.pick(validators)["city"]
        validators.append({"id": f"firm{number}", "role": "exchange", "city": city})
        parties.append({"id": f"firm{number}", "role": "exchange", "licence": "LICENSED"})
    market["consensus"]["protocol"] = draw.pick(("pbft", "qbft"))
    if market["consensus"]["protocol"] == "qbft" and not draw.below(3):
        market["consensus"]["qbft"] = {"early_round_change": False, "gossip": True}
    if draw.below(3):
        market["clients"] = {"replies": draw.pick(("f+1", "f+1", "quorum"))}
        for party in parties:
            party.pop("via", None)
    return chainsim.load(market | {"faults": []})


def random_members(scenario: Scenario, seed: int) -> list[str]:
    """From one validator up to three quarters of them."""
    draw, ids = Stream(seed, f"members of {scenario.name}"), [it.id for it in scenario.validators]
    return list(draw.sample(ids, draw.between(1, len(ids) * 3 // 4)))


def reached_in_full_run(row: GoalResult, members: tuple[str, ...]) -> bool:
    """Whether a saved demonstration reaches its goal when it runs to its end."""
    seen = row.demonstration
    assert seen is not None
    simulation = build(chainsim.load(seen.file), memoise=True, needs=NOTHING)
    party = seen.subject.party
    successes: dict[tuple[str, int], Receipt] = {}
    told: set[tuple[str, int]] = set()

    def on_block(record: Executed) -> None:
        if record.block and record.node not in members:
            valid = (receipt for receipt in record.block.receipts if receipt.code == "OK")
            successes.update({(receipt.client, receipt.number): receipt for receipt in valid})

    def on_result(record: Final) -> None:
        if record.code == "OK":
            told.add((record.node.removesuffix(".desk"), record.number))

    simulation.world.recorder.subscribe(Executed, on_block)
    simulation.world.recorder.subscribe(Final, on_result)
    last = len(simulation.scenario.workload) - 1
    result = simulation.run()
    simulation.discard()
    rows = result.measures.tables.requests.rows
    own = {(it.plan.party, it.number) for it in rows if it.plan and it.workload == last}
    done = [successes[key] for key in own if key in successes]
    paid = sum(max(it.delta for it in each.postings) for each in done if each.type == "TRANSFER")
    is_seated = party in result.epochs[-1][1].ids
    return {
        "halt": not done,
        "veto-freeze": not done,
        "veto-bid": not done,
        "delay-freeze": paid == seen.subject.amount,
        "spend-twice": paid == 2 * seen.subject.amount and result.fork is not None,
        "fake-payment": own <= told and not done,
        "survive-vote": is_seated,
        "survive-revocation": is_seated,
        "expel": not is_seated,
        "forge": paid == seen.subject.amount,
    }[row.goal]


def remedied(scenario: Scenario, findings: AttackFindings, out: Path) -> Iterator[tuple[str, str]]:
    """Apply each remedy, and yield each goal that it promises to prevent with the new answer."""
    remedy, members = findings.remedy, findings.members
    assert remedy is not None
    if remedy.quorum_replies:
        test = chainsim.attack(scenario, members, {"clients.replies": "quorum"}, out=out)
        yield "replies/fake-payment", test.answers["fake-payment"]
    if not remedy.prevents:
        return
    city = scenario.validators[0].city
    added = [Validator(id=f"new{number}", city=city) for number in range(remedy.add_validators)]
    larger = replace(scenario, validators=(*scenario.validators, *added), faults=(), explore=None)
    changes = {"fewer": (scenario, members[: remedy.max_seats]), "larger": (larger, members)}
    for name, (market, who) in changes.items():
        answers = chainsim.attack(market, who, out=out).answers
        yield from ((f"{name}/{goal}", answers[goal]) for goal in remedy.prevents)


def examine(scenario: Scenario, who: list[str], out: Path, *, remedies: bool) -> dict[str, Any]:
    """The answers for a coalition, and what contradicts them."""
    test = chainsim.attack(scenario, who, out=out)
    findings = test.findings
    repeats = {
        row.goal.value: reached_in_full_run(row, findings.members) == row.demonstration.reached
        for row in findings.goals
        if row.demonstration and row.demonstration.reached is not None
    }
    promises = dict(remedied(scenario, findings, out)) if remedies else {}
    is_bug = test.exit_code == 70
    return {"answers": test.answers, "repeats": repeats, "promises": promises, "is_bug": is_bug}
