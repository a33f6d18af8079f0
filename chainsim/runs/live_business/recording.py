"""Adds transactions and verbs to a running simulation, and saves the run as a scenario.

The dashboard and the test kit use it. A *verb* is an action such as ``pay``, which sends one or
more transactions. Each addition is kept as a fault, script step or verb with its exact time, so the
saved scenario reproduces the run event by event.
"""

from collections.abc import Sequence
from itertools import chain
from typing import Any, Final

from msgspec.structs import replace

from chainsim.runs.assembly.setup import Setup
from chainsim.runs.live_business.live_verbs import LiveVerbs, NeedsNewPlan, SentVerb
from nodes.ledger.transactions import Transaction
from scenarios.derived_facts import is_long_run, last_planned_us
from scenarios.faults import Fault
from scenarios.faults.base import NEVER
from scenarios.faults.clock import ClockFault
from scenarios.loading.checking.implied import with_workloads
from scenarios.loading.cross_field_rules.fault_budget import relax_safety_if_over_f
from scenarios.loading.cross_field_rules.retuning import retuning_problems
from scenarios.loading.warning.retuning import settings_warnings
from scenarios.plan.attackers import hostile_parties
from scenarios.plan.node_names import NodeNames
from scenarios.plan.submissions import plan_of
from scenarios.schema import Scenario
from scenarios.verbs.spec import ANY_CODE, Verb, VerbError
from scenarios.workload import Submission
from scenarios.workload.script import Script, Step, step
from scenarios.workload.verbs import Verbs

PLANNED_AROUND: Final = (
    "DAY_OPEN",
    "FX_FIX",
    "HOLIDAYS_ADD",
    "PRICE_FIX",
    "RATE_FIX",
    "AUCTION_CLOSE",
    "OFFER_SETTLE",
    "SERIES_DEFINE",
    "VAULT_ATTEST",
    "VAULT_REPORT",
    "COUPON_DECLARE",
    "COUPON_PAY",
    "REDEEM",
)
"""The transaction types that influence how workloads and verbs plan their other transactions."""


class Recording:
    """An initial scenario, plus the faults, transactions and verbs that were added to its run.

    The methods that add or end something return False if the running simulation can't take the
    change. The caller must then build a new simulation from ``whole()``, the complete scenario,
    ``attach`` it, and run it up to the present time.
    """

    def __init__(self, base: Scenario) -> None:
        self.base = base
        self.faults: Final[list[Fault]] = list(base.faults)
        self.steps: Final[list[Step]] = []
        self.verbs: Final[list[Verb]] = []
        self.picks: Final[dict[int, set[int]]] = {}
        """Fault index -> the numbers of the messages that a test's callback has selected."""
        self.sent: list[SentVerb] = []
        """The progress of each of ``verbs`` in the attached simulation."""

    def attach(self, simulation: Setup) -> None:
        """Use ``simulation`` from now on. It must be built from ``whole()``, and not have
        started."""
        self._simulation = simulation
        self._live: LiveVerbs | None = None
        self.sent = []
        if self.verbs or any(
            planned.verb and planned.verb.spec.reference for planned in simulation.plan
        ):
            self._live = LiveVerbs(simulation)
        if self._live and self.verbs:
            self.sent = self._live.follow(len(simulation.scenario.workload) - 1)

    @property
    def live(self) -> LiveVerbs:
        """The planner of added verbs, which knows all parties and accounts so far."""
        self._live = self._live or LiveVerbs(self._simulation)
        return self._live

    def add_step(
        self,
        at_us: int,
        party: str,
        transaction: Transaction,
        cosigners: tuple[str, ...],
        via: str = "",
    ) -> bool:
        """Record a transaction for a future time, and schedule it in the running simulation."""
        is_replanned = transaction.type in PLANNED_AROUND and not self.changes_past(
            at_us, party, transaction
        )
        added = step(at_us, party, transaction, cosigners)
        # The caller gets the result, so a refusal must not fail the run.
        self.steps.append(replace(added, wait=False, via=via or None, expect_code=ANY_CODE))
        nodes, operation = self._simulation.nodes, transaction.encode()
        has_client = self._simulation.starts_with_client(party)
        if party in nodes.newcomers.parties:
            has_client = nodes.client_of(party) in self._simulation.clients
        if is_replanned or not has_client:
            return False
        self.live.planner.note(at_us, party, transaction.body)
        nodes.supply_keys(Submission(at_us, party, transaction.type, operation, cosigners))
        self._simulation.world.submit(at_us, nodes.client_of(party), operation, cosigners, via)
        return True

    def changes_past(self, at_us: int, party: str, transaction: Transaction) -> bool:
        """Whether adding this transaction to the scenario would alter the transactions that are
        planned before it. The saved scenario would then not repeat the run so far."""
        if transaction.type not in PLANNED_AROUND:
            return False

        def past(scenario: Scenario) -> list[tuple[int, bytes]]:
            return [
                (sent.at_us, sent.operation) for sent in plan_of(scenario) if sent.at_us < at_us
            ]

        before, script = self.whole(), Script(steps=(step(at_us, party, transaction),))
        return past(before) != past(with_workloads(before, (*before.workload, script)))

    def as_added(self, at_us: int, verb: Verb) -> Verb:
        """The verb that a user typed, in the form in which ``add_verb`` would record it. Raises
        ``VerbError``."""
        verb = replace(verb, at=at_us, wait=False, expect_code=ANY_CODE, typed=True)
        if verb.configure:
            change = NodeNames.of(self.whole()).in_configure(verb.configure)
            verb = replace(verb, configure=change)
            scenario, path = self._with_retuning((*self.verbs, verb))
            if error := next(retuning_problems(scenario), None):
                # The change may also make a later one of the scenario invalid.
                place = error.path.removeprefix(path).lstrip(".")
                raise VerbError("configure", str(replace(error, path=place)))
        return self.live.plain(verb)

    def _with_retuning(self, verbs: Sequence[Verb]) -> tuple[Scenario, str]:
        """The complete scenario with ``verbs`` as the added ones, and the path that the last of
        them has there, which is a ``configure``."""
        scenario = self.whole(verbs)
        return scenario, f"workload[{len(scenario.workload) - 1}].steps[{len(verbs) - 1}].configure"

    def warning(self, verb: Verb) -> str:
        """A warning about the verb that was added last; empty if there is none."""
        warnings = [self._live.warning(verb)] if self._live else []
        if verb.configure:
            scenario, own_path = self._with_retuning(self.verbs)
            warnings += (
                f"{path.rpartition('.')[2]}: {text}"
                for path, text in settings_warnings(scenario)
                if path.startswith(own_path)
            )
        return "; ".join(filter(None, warnings))

    def referenced(self, owner: str, reference: str) -> SentVerb | None:
        """The first verb, planned or added, to which the party ``owner`` gave this reference."""
        return self._live.referenced.get((owner, reference)) if self._live else None

    def add_verb(self, at_us: int, verb: Verb) -> bool:
        """Begin a verb at a future time, later than the last one. Raises ``VerbError``."""
        verb = self.as_added(at_us, verb)
        try:
            self.sent.append(self.live.add(verb))
        except NeedsNewPlan:
            self.verbs.append(verb)
            return False
        self.verbs.append(verb)
        return True

    def end_fault(self, index: int, ended: Fault) -> bool:
        """Replace a fault with ``ended``, a copy whose ``until`` is earlier, but in the future."""
        self.faults[index] = ended
        # A clock fault's length decides whether the checks count its node as honest. So shortening
        # one needs a new simulation.
        return not isinstance(ended, ClockFault) and self._simulation.world.faults.end(index, ended)

    def senders(self) -> set[str]:
        """The parties that submit planned or added transactions."""
        submissions = chain(self._simulation.plan, *(sent.submissions for sent in self.sent))
        planned = {submission.party for submission in submissions}
        return planned | {added.from_ for added in self.steps}

    def attackers(self) -> frozenset[str]:
        """The parties whose clients attack."""
        return hostile_parties(replace(self.base, faults=tuple(self.faults)))

    def whole(self, verbs: Sequence[Verb] = ()) -> Scenario:
        """The initial scenario plus all that was added. Any ``verbs`` replace the added ones."""
        workloads = list(self.base.workload)
        if self.steps:
            workloads.append(Script(steps=tuple(self.steps)))
        if verbs or self.verbs:
            workloads.append(Verbs(steps=tuple(verbs or self.verbs)))
        return replace(with_workloads(self.base, workloads), faults=tuple(self.faults))

    def up_to(self, end_us: int) -> Scenario:
        """A scenario that repeats the run, and ends at ``end_us``."""
        base = self.base
        scenario = replace(self.whole(), duration=max(1, end_us), stop_early=False)
        # The simulator skips idle time by other rules in long runs than in short ones.
        may_skip_differently = is_long_run(scenario) != is_long_run(base)
        if base.plan_until is None and (base.workload or base.faults or may_skip_differently):
            # Keep planning for the original duration. With the shorter one, workloads would draw
            # other values, or not fit.
            scenario = replace(scenario, plan_until=base.duration)
        last_us = last_planned_us(scenario)
        faults = tuple(_clip_fault(fault, last_us) for fault in self.faults_with_picks())
        return relax_safety_if_over_f(replace(scenario, faults=faults))

    def faults_with_picks(self) -> tuple[Fault, ...]:
        """The faults, with the choices that a test's functions have made so far."""
        faults = list(self.faults)
        for index, picks in self.picks.items():
            faults[index] = replace(faults[index], picks=tuple(sorted(picks)))
        return tuple(faults)


def _clip_fault(fault: Fault, end_us: int) -> Fault:
    """Remove a fault's times after ``end_us``, which the loader would reject."""
    changes: dict[str, Any] = {}
    if fault.at is not None and fault.at > end_us:
        changes = {"at": None, "until": None, "every": None, "when": NEVER}
    elif fault.until is not None and fault.until > end_us:
        changes = {"until": None}
    return replace(fault, **changes)


def ended(fault: Fault, now_us: int) -> Fault | None:
    """Return a copy of the fault that ends at ``now_us``. Return None if it can't be ended: it is
    not active, its kind can't be undone, it repeats, or it decides its own end."""
    begins_us = fault.begins_us()
    if fault.kind in ("byzantine", "diverge") or fault.ENDS_THEN or fault.every is not None:
        return None
    if begins_us is None or begins_us >= now_us:
        return None
    if fault.for_ is None and fault.length_us() is not None:
        return None  # it has an end of its own
    if fault.for_ is not None and begins_us + fault.for_ <= now_us:
        return None
    if fault.until is not None and fault.until <= now_us:
        return None
    return replace(fault, for_=None, until=now_us)
