"""Finds the results that a test's clients have believed, although no honest chain has them.

A client trusts its *entry node* (``via``), or else enough equal replies. A run only warns if such a
node lies, since the client has chosen it. But a test reads these results as facts, so
``Cluster.check`` fails unless it is told to expect a *deception*.
"""

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from chainsim.checks.base import CheckResult
from chainsim.checks.results import Outcome, outcome_of
from chainsim.checks.safety.client_history import ClientHistory
from chainsim.checks.safety.durability import Durability
from chainsim.support.text.names import node_display_name
from chainsim.testing.stepping.history import returned_by
from chainsim.testing.stepping.stepper import Stepper
from chainsim.trace import records
from nodes.ledger.values.receipts import Receipt

CHECKS_OF_RESULTS: Final = (ClientHistory.name, Durability.name)
"""The checks that a false result fails, unless it came from a Byzantine entry node."""
NOBODY_DECEIVED: Final = (
    "check(deceived=True): every result that a client believed is in an honest chain"
)


class Told(NamedTuple):
    """A request's result, as a client or a chain has it."""

    outcome: Outcome
    value: str | None
    """The JSON of what a call of a contract returned, if anything."""

    def __str__(self) -> str:
        outcome = self.outcome
        text = f"{outcome.code} ({outcome.detail})" if outcome.detail else outcome.code
        if self.value is not None:
            text += f" with the value {self.value}"
        return f"{text} at height {outcome.height}, index {outcome.index}"


class Deception(NamedTuple):
    """A result that a client believed, and that no honest chain has."""

    answer: records.Final
    party: str
    believed: Told | None
    """None if the reply is unreadable."""
    actual: Told | None
    """The request's result in an honest chain; None if none has executed it."""
    is_refuted: bool
    """Whether an honest chain contradicts the result. Otherwise it may still be executed."""

    def __str__(self) -> str:
        source = f" from {node_display_name(self.answer.via)}" if self.answer.via else ""
        truth = f"an honest chain has {self.actual}" if self.actual else "no honest chain has it"
        return (
            f"for request {self.answer.number}, {self.party} believed "
            f"{self.believed or 'an unreadable result'}{source}, but {truth}"
        )


def deceptions(stepper: Stepper) -> list[Deception]:
    """The deceptions so far, in order of time. Without an honest validator, there are none."""
    history, context = stepper.history, stepper.simulation.context
    if not context.honest:
        return []
    # A request has several receipts after a fork, or if a block repeats it.
    receipts: dict[tuple[str, int], list[Receipt]] = {}
    top = 0
    for block in history.blocks_of(context.honest):
        top = max(top, block.header.height)
        for receipt in block.receipts:
            receipts.setdefault((receipt.client, receipt.number), []).append(receipt)
    found = []
    for (client, number), answer in history.answers.items():
        party = context.clients.get(client)
        if party is None:  # an attacker's client
            continue
        believed = None
        if outcome := outcome_of(answer.result):
            believed = Told(outcome, history.returned.get((party, number, outcome.height)))
        actual = list(map(_told_by, receipts.get((party, number), ())))
        if believed not in actual:
            first = min(actual, key=lambda told: told.outcome.height, default=None)
            is_refuted = believed is None or first is not None or believed.outcome.height <= top
            found.append(Deception(answer, party, believed, first, is_refuted))
    return found


def _told_by(receipt: Receipt) -> Told:
    outcome = Outcome(receipt.code, receipt.height, receipt.index, receipt.detail)
    return Told(outcome, returned_by(receipt))


def complaint(found: Sequence[Deception]) -> str:
    """The line of ``CheckFailed`` for deceptions that the test didn't expect."""
    more = f" (and {len(found) - 1:,} more)" if found[1:] else ""
    return f"deceived: {found[0]}{more}. If that is intended, write check(deceived=True)"


def without_deceptions(
    checks: Sequence[CheckResult], found: Sequence[Deception]
) -> Iterator[CheckResult]:
    """Yield ``checks``, but pass those that have only reported the results ``found``."""
    # A check reports a result when it is believed, or else at the height that it names.
    times_us = {deception.answer.at_us for deception in found}
    heights = {deception.believed.outcome.height for deception in found if deception.believed}
    for check in checks:
        are_expected = (f.at_us in times_us or f.height in heights for f in check.findings)
        if check.name in CHECKS_OF_RESULTS and all(are_expected):
            yield replace(check, ok=True)
        else:
            yield check
