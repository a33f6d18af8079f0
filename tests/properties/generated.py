"""Runs a generated scenario with all checks, and compares the verdict with the one it must get."""

from collections.abc import Mapping
from typing import NamedTuple

from chainsim.checks.base import CheckResult
from chainsim.checks.suite import SPECIFICATION
from chainsim.results.values.money.totals import Settlements
from chainsim.runs.build import build
from chainsim.simulation.patching import code_is_unpatched
from chainsim.support.exit_codes import ExitCode
from chainsim.testing.random_scenarios.generator import ends_without_quorum
from consensus.declaring.lookup import declaration_of
from scenarios.schema import Scenario

MAX_MESSAGES = 150_000
MAX_EVENTS = 1_500_000
"""Includes timers and the kernel's polls, which cost far less than messages."""
CAPPED = "event cap reached"


class _CapReached(Exception):
    pass


class Run(NamedTuple):
    """The outcome of one run. At the event cap, only the violations so far are known."""

    failed: tuple[CheckResult, ...]
    messages: int
    not_judged: str = CAPPED
    """The reason why liveness has no verdict; empty if it has one."""
    exit_code: ExitCode | None = None
    digest: str = ""
    skipped: int = 0
    """The part of ``messages`` that belongs to skipped idle time."""
    balances: object = None
    holdings: Mapping[tuple[str, str, str], int] = {}
    """The balances of the most advanced validator, by account, asset and partition."""
    finals_us: tuple[int | None, ...] = ()
    figures: Mapping[str, str] = {}
    """The value of each known figure, marked if it is only a lower bound."""
    money: Settlements = Settlements()
    genesis_hash: bytes = b""
    has_shared_block: bool = False
    """Whether a block has requests of several senders."""

    @property
    def safe(self) -> bool:
        return all(check.kind == "liveness" for check in self.failed)

    @property
    def live(self) -> bool | None:
        """Whether all liveness checks passed; None if liveness was not judged."""
        if any(check.kind == "liveness" for check in self.failed):
            return False
        return None if self.not_judged else True


def run(scenario: Scenario, max_events: int = MAX_EVENTS) -> Run:
    """Run with all checks, including the specification if the protocol has one."""
    further = (SPECIFICATION,) if declaration_of(scenario.consensus.protocol).specified else ()
    simulation = build(scenario, memoise=code_is_unpatched(), further=further)
    world = simulation.world

    def enforce_cap(progress) -> None:
        simulated = progress.messages - world.network.skipped
        if simulated > MAX_MESSAGES or world.scheduler.events > max_events:
            raise _CapReached

    try:
        result = simulation.run(enforce_cap)
    except _CapReached:
        outcome = Run(_failed(simulation.suite.so_far()), world.progress().messages)
    else:
        liveness = next(check for check in result.checks if check.name == "liveness")
        reason = "" if liveness.judged else liveness.detail
        messages = world.progress().messages
        outcome = Run(_failed(result.checks), messages, reason, result.exit_code, result.digest)
        latest = max(result.end.ledgers.values(), key=lambda ledger: ledger.height, default=None)
        outcome = outcome._replace(
            skipped=world.network.skipped,
            balances={node: it.balances for node, it in result.end.ledgers.items()},
            holdings=latest.balances if latest else {},
            finals_us=tuple(row.final_us for row in result.measures.tables.requests.rows),
            figures={
                name: f"{'at least ' * it.at_least}{it.value}"
                for name, it in result.measures.figures.items()
            },
            money=result.money,
            genesis_hash=simulation.genesis.hash,
            has_shared_block=any(
                len({it.sender for it in block.batch.requests}) > 1 for block in result.chain
            ),
        )
    simulation.discard()
    return outcome


def _failed(checks) -> tuple[CheckResult, ...]:
    return tuple(check for check in checks if not check.ok)


def _lasting_halts(scenario: Scenario) -> list[str]:
    """The categories of the stalls that the scenario's permanent crashes must cause."""
    crashes = [fault for fault in scenario.faults if fault.kind == "crash" and fault.for_ is None]
    dead = {id_ for crash in crashes for id_ in crash.selectors()}
    halts = ["no-quorum"] if ends_without_quorum(scenario) else []
    if scenario.consensus.leaders and dead.issuperset(scenario.consensus.leaders):
        halts.append("no-leader")
    return halts


def alarms(scenario: Scenario, outcome: Run) -> list[str]:
    """One line for each difference from the correct verdict, as ``class: detail``."""
    halts = _lasting_halts(scenario)
    lines = []
    for check in outcome.failed:
        wrong = [f for f in check.findings if f.category not in halts]
        if wrong:
            lines.append(f"{check.name}/{wrong[0].category}".rstrip("/") + f": {wrong[0]}")
    if lines or outcome.exit_code is None:
        return lines
    if halts and outcome.exit_code != ExitCode.LIVENESS:
        missing = halts[0].removeprefix("no-")
        return [f"wrong-verdict: ends without a {missing}, but exits {outcome.exit_code}"]
    if not halts and outcome.exit_code != ExitCode.OK:
        return [f"wrong-verdict: is safe and live, but exits {outcome.exit_code}"]
    return []
