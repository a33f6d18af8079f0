"""Acceptance of generated market activity: how much of the ledger ``explore-money`` reaches.

Each seed is drawn and run as by ``chainsim explore``, alternating with the same seed of
``explore-base``, and the CPU time of both is taken. A step is valid if it succeeds when the same
plan runs on one ledger without a network. ``tools.mutation.guards`` measures the guards reached.
"""

from functools import partial
from typing import Any

from chainsim.explore.generate.model import model_of
from chainsim.explore.sweep.outcome import judges, run_scenario
from chainsim.explore.sweep.strategies import drawn
from chainsim.runs.build import Simulation
from chainsim.support import wall_clock
from chainsim.trace.records import Executed
from nodes.block import Block
from nodes.ledger.values.codes import OK
from nodes.ledger.values.receipts import Receipt
from nodes.ledger.versions import LATEST_RULES
from scenarios.loader import load
from scenarios.market.genesis import under_rules
from scenarios.schema import Scenario
from tests.unit.scenarios.bare_market import GENERATED, receipts_of
from tools.acceptance.command import Scale, Verdict
from tools.journal import Journal, Step
from tools.mutation import guards
from tools.mutation.measure import isolated

SEEDS = 300
CHUNK = 25
STRATEGY = "swarm"
GUARDS_CPU_S = 60
MIN_GUARDS_PERCENT = 77
MIN_SURVIVING_PERCENT = 80
MAX_COST = 3


def steps(scale: Scale) -> list[Step]:
    """One measurement for each chunk of seeds, and one of the guards."""
    seeds = range(scale.of(SEEDS))
    sweep = partial(guards.measure, 0, scale.of(GUARDS_CPU_S))
    return [Step("guards", partial(isolated, sweep))] + [
        Step(f"seeds/{first}", partial(_measure, seeds[first : first + CHUNK]))
        for first in seeds[::CHUNK]
    ]


class _Run:
    """One seed of a base: its CPU time, its outcome and the agreed blocks."""

    def __init__(self, base: Scenario, seed: int) -> None:
        self.blocks: dict[int, Block] = {}
        start_ns = wall_clock.cpu_ns()
        self.scenario = drawn(base, STRATEGY, model_of(base), seed)
        self.outcome = run_scenario(
            self.scenario, memoise=True, further=judges(base), begin=self._begin
        )
        self.cpu_ns = wall_clock.cpu_ns() - start_ns

    def _begin(self, simulation: Simulation) -> None:
        self._honest = simulation.context.honest
        simulation.recorder.subscribe(Executed, self._keep)

    def _keep(self, record: Executed) -> None:
        if record.block is not None and record.node in self._honest:
            self.blocks.setdefault(record.sequence, record.block)


def _accepted(receipts: list[Receipt]) -> set[tuple[str, int]]:
    """(party, request number) of the successful steps, without those that every day has."""
    daily = ("DAY_OPEN", "FX_FIX")
    return {(r.client, r.number) for r in receipts if r.code == OK and r.type not in daily}


def _measure(seeds: range) -> dict[str, Any]:
    base, money = load("explore-base"), load("explore-money")
    base_ns = valid = survived = 0
    runs: list[_Run] = []
    succeeded: set[str] = set()
    for seed in seeds:
        base_ns += _Run(base, seed).cpu_ns
        runs.append(_Run(under_rules(money, LATEST_RULES), seed))
    for run in runs:
        receipts = [receipt for block in run.blocks.values() for receipt in block.receipts]
        succeeded |= {receipt.type for receipt in receipts if receipt.code == OK}
        undisturbed = _accepted(receipts_of(run.scenario))
        valid += len(undisturbed)
        survived += len(undisturbed & _accepted(receipts))
    outcomes = [run.outcome for run in runs]
    return {
        "base_ns": base_ns,
        "money_ns": sum(run.cpu_ns for run in runs),
        "valid": valid,
        "survived": survived,
        "succeeded": sorted(succeeded),
        "alarms": [f"{found.check} at seed {o.seed}" for o in outcomes for found in o.found],
    }


def _share(figure: str, part: int, whole: int, percent: int) -> Verdict:
    got = f"{part} of {whole} ({part / whole:.1%})"
    return Verdict(figure, f"≥ {percent} %", got, 100 * part >= percent * whole)


def verdicts(journal: Journal, scale: Scale) -> list[Verdict]:
    """Compare the kinds executed, coverage, cost and alarms with their targets."""
    chunks = journal.matching("seeds/").values()
    sweep = journal["guards"]
    missing = sorted(GENERATED - {kind for chunk in chunks for kind in chunk["succeeded"]})
    kinds = " ".join([str(len(GENERATED) - len(missing)), *(f"-{kind}" for kind in missing)])
    cost = sum(chunk["money_ns"] for chunk in chunks) / sum(chunk["base_ns"] for chunk in chunks)
    alarms = [alarm for chunk in (*chunks, sweep) for alarm in chunk["alarms"]]
    valid, survived = (sum(chunk[name] for chunk in chunks) for name in ("valid", "survived"))
    return [
        Verdict("transaction kinds that succeed", str(len(GENERATED)), kinds, not missing),
        _share(
            "guards that pass and refuse", sweep["both"], len(sweep["places"]), MIN_GUARDS_PERCENT
        ),
        _share("valid steps that survive the faults", survived, valid, MIN_SURVIVING_PERCENT),
        Verdict("CPU time, over explore-base's", f"≤ {MAX_COST}", f"{cost:.2f}", cost <= MAX_COST),
        Verdict("alarms", "none", ", ".join(alarms[:5]) or "none", not alarms),
    ]
