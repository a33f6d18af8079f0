"""Runs an excerpt of a market as an ordinary scenario, and records what honest nodes saw.

``chainsim attack`` uses this to demonstrate an attack by the *members* of a coalition. An excerpt
has the user's planned transactions (*steps*) up to the attacked request, or up to a bid's deadline,
as one script. The payments of long logs are left out, like steady workloads, so balances at a late
freeze can differ from those of the whole scenario. A request counts as kept out if it is still
waiting after f members could have been replaced as leaders, and after at least a minute. If the
honest validators are no quorum, no leader can help, and the time to replace a few members suffices.
"""

from collections.abc import Collection, Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from chainsim.results.history.request_log import RequestRow
from chainsim.runs.build import build
from chainsim.simulation.scheduler import gc_disabled
from chainsim.simulation.status import Progress
from chainsim.support import stopping
from chainsim.support.exit_codes import Interrupted, Refused
from chainsim.trace.records import Executed
from nodes.ledger.execution import Ledger
from nodes.ledger.transactions import AnyBody, Transaction
from nodes.ledger.values.codes import OK
from nodes.ledger.values.receipts import Receipt
from nodes.touched import Deeds
from nodes.validator import Validator
from scenarios.errors import ScenarioErrors
from scenarios.loader import brief_toml, load_text
from scenarios.schema import Scenario
from scenarios.verbs.spec import Verb
from scenarios.workload.script import Script, Step, step
from scenarios.workload.verbs import Verbs

MAX_EVENTS: Final = 1_000_000
"""The messages and timers that a run may simulate from the start of its attack."""


class Excerpt(NamedTuple):
    """The part of the user's scenario that an attack needs: its steps (``context``), and the time
    of the attacked request."""

    context: tuple[Step, ...]
    at_us: int
    verbs: tuple[Verb, ...] = ()
    """The user's actions of several transactions, such as ``pay``. They can't be turned into plain
    steps, since each of their transactions depends on the one before it."""

    def send(self, party: str, body: AnyBody, *cosigners: str, after_us: int = 0) -> Step:
        """Build a step that is due ``after_us`` after the attack, and waits for no other."""
        return replace(step(self.at_us + after_us, party, Transaction(body), cosigners), wait=False)

    def text(self, base: Scenario, steps: Sequence[Step], watch_us: int) -> str:
        """The excerpt as a scenario file with ``steps``; it ends ``watch_us`` after the attack."""
        parts = Script(steps=self.context), Verbs(steps=self.verbs), Script(steps=tuple(steps))
        workloads = tuple(part for part in parts if part.steps)
        return brief_toml(replace(base, workload=workloads, duration=self.at_us + watch_us))


def _load_excerpt(text: str) -> Scenario:
    try:
        return load_text(text)
    except ScenarioErrors as errors:
        raise Refused(f"attack can't make a valid excerpt of this scenario: {errors}") from None


class Execution(NamedTuple):
    """The execution of a request by an honest validator."""

    at_us: int
    receipt: Receipt


class ExcerptRun:
    """Runs an excerpt, and keeps the results. It loads the same text that the user gets, so that
    ``chainsim run`` repeats the run. An ``index`` counts the attack's own steps, the last
    workload."""

    def __init__(self, text: str, honest: Collection[str], at_us: int) -> None:
        self.scenario: Final = _load_excerpt(text)
        self._honest: Final = honest
        self._executions: Final[dict[tuple[str, int], list[Execution]]] = {}
        self._events = 0
        self.is_cut_short = False
        simulation = build(self.scenario, memoise=True)
        world = simulation.world
        world.recorder.subscribe(Executed, self._on_executed)

        def count_events(_progress: Progress) -> None:
            stopping.checkpoint()
            self._events += world.scheduler.chunk  # the number of events between two callbacks
            if self._events > MAX_EVENTS:
                raise Interrupted

        with gc_disabled():
            simulation.run_before(at_us, stopping.checkpoint)
            self.leader: Final = world.primary().id
            """The validator that led at ``at_us``."""
            try:
                simulation.run_before(self.scenario.duration, count_events)
            except Interrupted:
                self.is_cut_short = True
            self.result: Final = simulation.finish("interrupted")
        nodes = [host.node for host in world.validators if host.id in honest]
        ledgers = [node.ledger for node in nodes if isinstance(node, Validator)]
        self.ledger: Final[Ledger] = max(ledgers, key=lambda ledger: ledger.height)
        """The most advanced honest ledger at the end."""
        simulation.discard()

    def _on_executed(self, record: Executed) -> None:
        # After a fork, every branch counts, even if its validators later adopt another one.
        if record.node in self._honest and record.block is not None:
            for receipt in record.block.receipts:
                executions = self._executions.setdefault((receipt.client, receipt.number), [])
                executions.append(Execution(record.at_us, receipt))

    def request(self, index: int) -> RequestRow | None:
        """A step's request, as its client saw it; None if it was never due."""
        path = f"workload[{len(self.scenario.workload) - 1}].steps[{index}]"
        rows = self.result.measures.tables.requests.rows
        return next((row for row in rows if row.plan and row.plan.path.startswith(path)), None)

    def executions(self, index: int) -> list[Execution]:
        """The executions of a step by honest validators, the earliest first."""
        row = self.request(index)
        if row is None or row.plan is None:
            return []
        return self._executions.get((row.plan.party, row.number), [])

    def success(self, index: int) -> Receipt | None:
        """The receipt with which a step first succeeded at any honest validator."""
        return next((receipt for _, receipt in self.executions(index) if receipt.code == OK), None)

    def attacks(self) -> list[Deeds]:
        """The records of those Byzantine members that really carried out their attack."""
        return [deed for fault in self.result.faults for deed in fault.deeds or () if deed.attacked]
