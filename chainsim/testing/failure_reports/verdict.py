"""The texts with which the kit reports a failure, a stall or advice."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from chainsim.checks.liveness.progress import Liveness
from chainsim.report.wording.network.fork import account_of
from chainsim.results.figures.run_result import RunResult
from chainsim.results.judging.outcome import is_named
from chainsim.runs.build import Simulation
from chainsim.simulation.world import World
from chainsim.support.advisories import Advice, advise
from chainsim.testing.fault_names import kit_name
from chainsim.trace.records import FaultChanged, Record
from consensus.declaring.external import known_term
from scenarios.schema import Scenario

_NO_HARM: Final = (
    "That alone fails no check. If your handle is meant to do so, ignore this warning; "
    "a test with faults, or a sweep, can show whether it does harm."
)


def failure(result: RunResult, complaints: Sequence[str], scenario: Scenario) -> str:
    """The message of ``CheckFailed``: the account of any fork, and then the complaints."""
    from chainsim.report.terminal.fork import fork_text

    lines = "\n".join(complaints)
    if result.fork is None:
        return lines
    cheats = [culprit for culprit, _ in result.measures.evidence]
    # The default cluster has cash only so that it can send labels as transfers.
    has_market = scenario.genesis.include != "cash" or bool(scenario.genesis.parties)
    has_assets = has_market and any(check.kind == "money" for check in result.checks)
    account = account_of(result.fork, result.clock, cheats, has_assets=has_assets)
    # Users' tests match the start of this message, which names the check and then the time.
    heading = f"agreement: at {result.clock.at(result.fork.at_us)}: a fork of the ledger"
    account = account._replace(heading=heading, balances=account.balances if has_assets else ())
    return f"{fork_text(account)}\n\n{lines}"


def warn_of_advice(result: RunResult, names: Sequence[str]) -> None:
    """Warn the caller of ``check`` of the advice of the checks ``names``, or else of all checks."""
    for check in result.checks:
        if not names or any(is_named(name, check.name, check.kind) for name in names):
            for text in check.advice:
                advise(Advice(f"{text}. {_NO_HARM}"))


def open_work(simulation: Simulation, records: Iterable[Record]) -> Iterator[str]:
    """Yield lines on the work that is left, with the facts that a run gives about a stall."""
    world = simulation.world
    faults = {record.index: record for record in records if isinstance(record, FaultChanged)}
    for fault in faults.values():
        # A restart starts a crashed node at once, but neither fault ends then.
        is_undone = fault.kind in ("crash", "restart") and all(map(world.node, fault.nodes))
        if fault.active and not is_undone:
            where = f" at {', '.join(fault.nodes)}" if fault.nodes else ""
            name = fault.kind
            if name == "mangle":
                name = kit_name(simulation.scenario.faults[fault.index])
            yield f"The {name} fault{where} is still active."
    committee = world.committee()
    if committee is not None and len(committee.leaders) < committee.n:
        yield f"Only {', '.join(committee.leaders)} may lead (consensus.leaders)."
    if world.faults.is_pending():
        yield "A fault has yet to begin or end."
    if world.submissions_ahead:
        yield "Some planned transactions have not been sent yet."
    liveness = next(check for check in simulation.suite.checks if isinstance(check, Liveness))
    stall = liveness.longest_wait(world.now_us)
    if stall is not None:
        # The cause is left out: it assumes an overdue node that can reach its peers.
        yield stall.stuck
        yield stall.activity
        for section in stall.observations:
            yield f"{section.title}:"
            yield from (f"  {line}" for line in section.lines)


def standing(world: World) -> str:
    """Describe each validator's height and view, in one line."""
    return "; ".join(_standing(world))


def _standing(world: World) -> Iterator[str]:
    from chainsim.users_protocols.external.replica import ExternalReplica

    for host in world.validators:
        if host.node is None:
            yield f"{host.id} is down"
            continue
        view, active, executed, _ = host.node.status()  # type: ignore[attr-defined]
        is_external = isinstance(getattr(host.node, "replica", None), ExternalReplica)
        if is_external and known_term(view) is None:
            yield f"{host.id} at height {executed}"
            continue
        yield f"{host.id} at height {executed} {'in' if active else 'on its way to'} view {view}"
