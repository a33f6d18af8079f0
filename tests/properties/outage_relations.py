"""Relations between outages in real days: equivalent ones cost the same, and a worse one no less.

Finality, messages and views may differ, and so may the few seconds that a recovery takes.
"""

from collections.abc import Iterator

import msgspec
from msgspec.structs import replace

from consensus.declaring.external import command_of
from scenarios.faults import Fault
from scenarios.faults.network import Isolate, Partition
from scenarios.faults.process import Crash
from scenarios.loader import load_text
from scenarios.loading.user_notation.scenario_toml import scenario_to_document
from scenarios.plan.submissions import plan_of
from scenarios.schema import Scenario
from scenarios.support.rng import PPM, Stream
from scenarios.syntax.toml_writer import to_toml
from tests.properties.figure_relations import renamed_in, with_renamed_parties
from tests.properties.generated import Run
from tests.properties.real_days import PARTIES, stopping

WORDS = ("backup", "down", "links", "lost", "quorum")
"""Names for the parties that also occur in chainsim's sentences. They sort as the old names do."""
EXPECTATIONS = {
    "obligations": "on-time",
    "refusals": "named",
    "finality_p99": "1s",
    "receipts": [
        {"tx": type_, "code": code, "min": 1}
        for type_ in ("TRANSFER", "DVP_PROPOSE", "DVP_MATCH", "COUPON_PAY")
        for code in ("E_FREE_BAL", "E_LATE")
    ],
    "metric": [{"name": "final_by_value_date_ppm", "op": ">=", "value": PPM}],
}
RECOVERY_US = 10_000_000
"""The difference in downtime that each fault's start and end may make: a few time-outs."""
SHORTEST_WINDOW_US = 7 * 3600 * 10**6
"""The opening hours of one day. ``RECOVERY_US`` is worth at most its share of this in uptime."""
TIMING = ("delayed", "delayed_anyway", "longest_delay_us")
"""The columns of the settlements that follow finality."""
MINUTE_US = 60_000_000


def equivalent(scenario: Scenario) -> Scenario:
    """Stop the same nodes in another way, add expectations, and name the parties like words."""
    draw, document = Stream(scenario.seed, "equivalent"), scenario_to_document(scenario)
    for index, fault in enumerate(scenario.faults):
        if kinds := _equivalent_kinds(scenario, fault):
            times = {key: document["faults"][index][key] for key in ("at", "for")}
            other = stopping(draw.pick(kinds), fault.selectors(), len(scenario.validators))
            document["faults"][index] = other | times
    document["expect"] |= EXPECTATIONS
    return with_renamed_parties(load_text(to_toml(document)), WORDS)


def _equivalent_kinds(scenario: Scenario, fault: Fault) -> list[str]:
    """The other kinds of fault that have the same effect on the same nodes.

    A network that no party can reach is down, but one whose clients have all crashed is not. So a
    crash equals a cut only for validators, or if no fault hits some party that has business.
    """
    if not isinstance(fault, Crash | Isolate | Partition) or _recovers_slowly(scenario):
        return []
    hit = {node for each in scenario.faults for node in each.selectors()}
    is_someone_spared = any(step.party not in hit for step in plan_of(scenario))
    if is_someone_spared or set(fault.selectors()).isdisjoint(PARTIES):
        return [kind for kind in ("crash", "isolate", "partition") if kind != fault.kind]
    return {"crash": [], "isolate": ["partition"], "partition": ["isolate"]}[fault.kind]


def worse(scenario: Scenario) -> Scenario:
    """Let one outage begin sooner, end later, or hit one more node."""
    outages = [index for index, fault in enumerate(scenario.faults) if fault.is_outage()]
    if not outages or _recovers_slowly(scenario):
        return scenario
    draw, faults = Stream(scenario.seed, "worse"), list(scenario.faults)
    index = draw.pick(outages)
    fault = faults[index]
    extra_us = draw.between(1, draw.pick((30, 240, 900))) * MINUTE_US
    sooner_us = min(extra_us, fault.at)
    later_us = min(extra_us, scenario.duration - MINUTE_US - fault.at - fault.for_)
    options = [
        replace(fault, at=fault.at - sooner_us, for_=fault.for_ + sooner_us),
        replace(fault, for_=fault.for_ + later_us),
    ]
    nodes = (*(validator.id for validator in scenario.validators), *PARTIES)
    if spared := [node for node in nodes if node not in fault.selectors()]:
        options += 2 * [_wider(fault, draw.pick(spared))]
    faults[index] = draw.pick(options)
    return replace(scenario, faults=tuple(faults))


def _wider(fault: Fault, node: str) -> Fault:
    if isinstance(fault, Partition):
        return replace(fault, groups=(*fault.groups, (node,)))
    return replace(fault, nodes=(*fault.nodes, node))


def _recovers_slowly(scenario: Scenario) -> bool:
    """Whether a recovery takes so long that it could hide a wrong figure, or change the money."""
    return command_of(scenario.consensus.protocol) is not None


OUTAGE_RELATIONS = {"equivalent": equivalent, "worse": worse}


def breaches(relation: str, variant: Scenario, before: Run, after: Run) -> list[str]:
    """One phrase for each figure or amount of money that breaks the relation."""
    slack_us = RECOVERY_US * len(variant.faults)
    # For each figure: the direction in which it improves, and by how much it may do so.
    limits = {"time_down": (-1, slack_us), "uptime_ppm": (1, PPM * slack_us // SHORTEST_WINDOW_US)}
    if relation == "worse":
        limits["beside_throughput_ppm"] = (1, 0)
    phrases = []
    for name, (direction, slack) in limits.items():
        old, new = before.figures.get(name), after.figures.get(name)
        gain = direction * (_number(new) - _number(old))
        if (gain if relation == "worse" else abs(gain)) > slack:
            phrases.append(f"{name} {old} becomes {new}")
    if relation == "equivalent":
        old = {renamed_in(name, WORDS): value for name, value in _money(before)}
        new = dict(_money(after))
        changed = (name for name in old | new if old.get(name) != new.get(name))
        phrases += [f"{name} {old.get(name)} becomes {new.get(name)}" for name in changed]
    return phrases


def _number(figure: str | None) -> int:
    return int((figure or "0").removeprefix("at least "))


def _money(outcome: Run) -> Iterator[tuple[str, object]]:
    """The final balances, the settlements in total and by party, and the cost of the faults."""
    for (account, asset, partition), amount in outcome.holdings.items():
        yield f'balance "{account}" {asset} {partition}', amount
    for table in ("totals", "payers", "payees"):
        for line in getattr(outcome.money, table):
            columns = msgspec.structs.asdict(line)
            subject = f'{table} "{columns.pop("party")}" {columns.pop("asset")}'
            yield from ((f"{subject} {name}", columns[name]) for name in columns.keys() - TIMING)
    for impact in outcome.money.impacts:
        yield f"failed or late {impact.asset}", impact.value_failed_or_late
        yield f"escaped {impact.asset}", impact.value_escaped
        yield f"on others {impact.asset}", impact.value_on_others
