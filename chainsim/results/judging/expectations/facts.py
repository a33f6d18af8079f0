"""The results of a run (``Facts``) against which a scenario's ``[expect]`` table is judged.

The verdict on one expectation is an ``ExpectationLine``, for which this module has helpers too.

A test may judge a run before its end. An unmet expectation then gets no verdict if transactions or
faults that are still to come could meet it. A *step* is one planned transaction, and a *verb* is an
action such as ``pay`` that consists of several steps.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Final

import msgspec

from chainsim.checks.base import CheckResult
from chainsim.checks.contract_figure import ContractFigure
from chainsim.results.figures.downtime.yearly import Downtime
from chainsim.results.history.request_log import RequestRow
from chainsim.results.judging.outcome import SAFETY_KINDS
from chainsim.results.tables.requests.root_causes import Roots
from chainsim.results.tables.requests.table import Requests
from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.values.fork import Fork
from chainsim.results.values.measured import Measured
from chainsim.results.values.money.obligations import Obligations, ValueDate
from chainsim.results.values.money.totals import Settlements
from chainsim.results.values.peak_abroad import PeakAbroad
from chainsim.results.values.service.periods import OUTAGE_STATES
from chainsim.results.values.steady_load import ServedLoad
from chainsim.results.values.summary import ExpectationLine, FaultLine, Shown
from consensus.types import Committee
from nodes.ledger.values.receipts import Receipt
from nodes.ledger.values.records import Account
from scenarios.derived_facts import last_planned_us
from scenarios.schema import Scenario
from scenarios.verbs.names import Names
from scenarios.workload import Submission

NOT_DUE: Final = "not due yet"


class Facts(msgspec.Struct, frozen=True, kw_only=True, dict=True):
    """The results of a run that its expectations are compared with; times in microseconds."""

    checks: tuple[CheckResult, ...]
    figures: Mapping[str, Measured]
    contract_figures: Mapping[str, ContractFigure] = {}
    culprits: Sequence[str] = ()
    fork: Fork | None = None
    receipts: Iterable[Receipt]
    """The receipts of the agreed chain, in order."""
    submissions: Sequence[tuple[Submission, int]]
    """Every planned submission with its request number."""
    committees: Sequence[Committee]
    """The committee of each epoch, in order."""
    balance: Callable[[str, str, str], int]
    """(account, asset, partition) -> minor units at the end."""
    obligations: Obligations = Obligations()
    downtime: Downtime | None = None
    """The expected downtime per year; computed only if the scenario bounds it."""
    requests: Requests | None = None
    """The table of requests, which shows the steps that were held or delayed."""
    loads: Sequence[ServedLoad] = ()
    peak_abroad: PeakAbroad | None = None
    settlements: Sequence[Movement] = ()
    """The table of settlements: the obligations, and the rows that were only requested."""
    value_date: ValueDate = ValueDate()
    parties: Collection[str] = ()
    """The parties that the ledger has at the end."""
    accounts: Mapping[str, Account] = {}
    """The accounts that the ledger has at the end."""
    names: Callable[[], Names] | None = None
    """Returns the names of parties, accounts and assets that verbs can use. That plans all verbs
    again, so call it only if needed."""
    interrupted: bool = False
    money: Settlements = Settlements()
    """The figures of money in every asset; ``figures`` has those in the home currency."""
    ahead: frozenset[str] = frozenset()
    """The transaction types and fault kinds that are still to come; see ``upcoming_kinds``."""
    faults: Sequence[FaultLine] = ()
    """On real nodes, the periods of the faults, some of which may be ``untested``."""
    is_mid_run: bool = False
    """Whether a test judges the run before the end of its duration."""

    @cached_property
    def roots(self) -> Roots:
        """The root causes of the steps that did not succeed."""
        assert self.requests is not None
        return Roots(self.requests)

    @cached_property
    def _is_advancing(self) -> bool:
        """Whether the run goes on, and nothing shows that its open steps are stuck."""
        requests = self.requests
        if not self.is_mid_run or self.stalled or requests is None:
            return False
        now_us = requests.end_us - 1
        if now_us in requests.service.spans(*OUTAGE_STATES):
            return False
        away = {node for node, spans in requests.away.items() if now_us in spans}
        # An open step may be waiting for a node that is down, and nothing records that. So while
        # any node is away, count the run as advancing only if a running client has a request in
        # flight.
        senders = {row.client for row in requests.open if row.offered_us is not None}
        return not away or bool(senders - away)

    def is_under_way(self, row: RequestRow) -> bool:
        """Whether an unfinished step is not blocked, and only needs more time. Whether it has
        already taken too long is left to the liveness checks."""
        return self._is_advancing and self.roots.of(row).kind != "absent"

    def with_steps_under_way(self) -> Facts:
        """Returns a copy in which unfinished steps count as still to come, in ``ahead``. That
        applies to steps that are under way, and that belong to a verb or state an expected result
        code."""
        ahead = set(self.ahead)
        if self.requests and self.is_mid_run:
            for row in self.requests.open:
                if row.plan and (row.plan.verb or row.plan.expect_code) and self.is_under_way(row):
                    ahead.add(row.type)
        return msgspec.structs.replace(self, ahead=frozenset(ahead))

    def unless_early(self, expectation: ExpectationLine) -> ExpectationLine:
        """Returns ``expectation``, but as "not due yet" if it is unmet and more is still to
        come."""
        return unjudged(expectation, NOT_DUE) if self.ahead and not expectation.ok else expectation

    def untested(self, expectation: ExpectationLine, reason: str) -> ExpectationLine:
        """Returns ``expectation`` as failed, because the run gave it nothing to judge. It is only
        "not due yet" while a test's run has steps or results to come."""
        if self.ahead or (self.is_mid_run and self.requests and self.requests.open):
            return unjudged(expectation, NOT_DUE)
        return msgspec.structs.replace(expectation, ok=False, untested=True, got=reason, covered="")

    def results(self) -> Iterator[Receipt]:
        """Yields the receipts, but only one for a request that is in the chain several times."""
        return (
            receipt
            for receipt in self.receipts
            if not (self.requests and self.requests.is_copy(receipt))
        )

    def count(self, name: str) -> int:
        """The value of a figure that every run has, such as ``height``."""
        return self.figures[name].value

    @property
    def violated(self) -> bool:
        """Whether a safety property (of consensus or of money) is broken."""
        return any(not check.ok for check in self.checks if check.kind in SAFETY_KINDS)

    @property
    def stalled(self) -> bool:
        """Whether a liveness property is broken."""
        return any(not check.ok for check in self.checks if check.kind == "liveness")


def upcoming_kinds(scenario: Scenario, plan: Sequence[Submission], now_us: int) -> frozenset[str]:
    """The types of the steps, and the kinds of the faults, that are still to come at ``now_us``.
    The result is empty unless a test judges or saves its run before the end."""
    last_us = last_planned_us(scenario)
    if now_us >= last_us:
        return frozenset()
    ahead = {step.type for step in plan if now_us < step.at_us <= last_us}
    for fault in scenario.faults:
        begins_us = fault.begins_us() or 0
        changes_us = begins_us, begins_us + (fault.length_us() or 0), fault.until or 0
        if any(now_us < at_us <= last_us for at_us in changes_us):
            ahead.add(fault.kind)
    return frozenset(ahead)


def line(
    name: str, ok: bool, wanted: object, got: object, covered: str, readable: Shown | None = None
) -> ExpectationLine:
    """Builds the line of one expectation. ``covered`` says what was measured. ``readable`` words
    ``wanted`` and ``got`` for people, and is kept only if it differs from them."""
    plain = ExpectationLine(name=name, ok=ok, wanted=str(wanted), got=str(got), covered=covered)
    is_plain = readable is None or readable == plain.shown
    return plain if is_plain else msgspec.structs.replace(plain, readable=readable)


def unjudged(expectation: ExpectationLine, reason: str) -> ExpectationLine:
    """Returns a copy without a verdict, which shows ``reason`` instead of the measured value."""
    return msgspec.structs.replace(
        expectation,
        ok=True,
        applicable=False,
        got=reason,
        covered="",
        readable=msgspec.UNSET,
        note=msgspec.UNSET,
        remarks=msgspec.UNSET,
    )
