"""The results of a run that its expectations are compared with."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence

import msgspec

from chainsim.checks.base import CheckResult
from chainsim.results.downtime.yearly import Downtime
from chainsim.results.fork.values import Fork
from chainsim.results.judging.outcome import SAFETY_KINDS
from chainsim.results.measuring.measured import Measured
from chainsim.results.money.movement import Movement
from chainsim.results.money.summary.obligations import Obligations, ValueDate
from chainsim.results.money.summary.values import Settlements
from chainsim.results.summary import ExpectationLine, Shown
from chainsim.results.transactions.requests import Requests
from consensus.types import Committee
from nodes.ledger.values.receipts import Receipt
from scenarios.workload import Submission


class Facts(msgspec.Struct, frozen=True, kw_only=True):
    """The results of a run that its expectations are compared with; times in microseconds."""

    checks: tuple[CheckResult, ...]
    figures: Mapping[str, Measured]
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
    settlements: Sequence[Movement] = ()
    """The table of settlements: the obligations, and the rows that were only requested."""
    value_date: ValueDate = ValueDate()
    parties: Collection[str] = ()
    """The parties that the ledger has at the end."""
    interrupted: bool = False
    money: Settlements = Settlements()
    """The figures of money in every asset; ``figures`` has those in the home currency."""

    def results(self) -> Iterator[Receipt]:
        """The receipts, with only one for a request that was decided more than once."""
        return (it for it in self.receipts if not (self.requests and self.requests.is_copy(it)))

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


def line(
    name: str, ok: bool, wanted: object, got: object, covered: str, readable: Shown | None = None
) -> ExpectationLine:
    """The line of one expectation; it keeps ``readable`` only where that differs."""
    plain = ExpectationLine(name=name, ok=ok, wanted=str(wanted), got=str(got), covered=covered)
    is_plain = readable is None or readable == plain.shown
    return plain if is_plain else msgspec.structs.replace(plain, readable=readable)


def unjudged(expectation: ExpectationLine, reason: str) -> ExpectationLine:
    """The same line without a verdict: it is neither met nor unmet."""
    return msgspec.structs.replace(
        expectation, ok=True, applicable=False, got=reason, covered="", readable=msgspec.UNSET
    )
