"""Checks the safety of a user's consensus protocol, in a run that has no ledger or clients.

It reuses the checks of a full simulation; the small subclasses here adapt them. In such a run,
nodes decide a *token* for each log index: a short string that stands for a batch of requests. A
node may also make *claims*: statements, such as its vote in a round, that must stay consistent.
"""

from collections.abc import Collection
from typing import Final

from chainsim.checks.base import AtHeight, Check, CheckResult, Text
from chainsim.checks.context import CheckContext
from chainsim.checks.safety.agreement import Agreement
from chainsim.checks.safety.claims import Claims
from chainsim.checks.safety.elections import OneLeader
from chainsim.checks.safety.invariant import Invariant
from chainsim.checks.safety.validity import Validity
from chainsim.trace.records import Claimed, InvariantTested, Reached, Record
from consensus.crypto import FastScheme
from consensus.declaration import LEADER_ELECTED
from consensus.declaring.external import INVALID_DECISION, token_of
from consensus.effects import Claim, Milestone
from consensus.messages import NULL_DIGEST
from consensus.protocol import Parameters
from scenarios.derived_facts import protocol_declaration
from scenarios.market.committee import keyless_committee
from scenarios.schema import Scenario


class _Decisions(Agreement):
    """Checks that nodes agree on what they decide; there are no executed blocks to compare."""

    def _text(self, record: AtHeight) -> Text:
        """Describes a decision for a report. The token is a separate argument of the text, so that
        the report can replace it by its own name."""
        assert type(record) is Reached
        what = "a no-op" if record.digest == NULL_DIGEST else token_of(record.digest)
        return Text("{} as block {}", what, record.cause) if record.cause else Text("{}", what)

    def empty(self) -> str:
        return "" if self._decided else "no honest node decided"

    def held(self) -> str:
        return f"one decision at each index up to {len(self._decided):,}"


class _Elections(OneLeader):
    """Checks for one leader per term. It is listed in the results only if elections were
    reported."""

    def is_listed(self) -> bool:
        return not self.empty()


class _Tokens(Validity):
    """Checks that only valid tokens are decided. It is listed in the results only if it fails."""

    def is_listed(self) -> bool:
        return bool(self.findings)


class Judge:
    """Feeds the honest nodes' decisions, claims and elections to the checks, until one fails."""

    def __init__(self, scenario: Scenario, byzantine: Collection[str]) -> None:
        protocol = protocol_declaration(scenario)
        self.committee: Final = keyless_committee(scenario)
        context = CheckContext(
            committee=self.committee,
            chain=b"",
            honest=set(self.committee.ids).difference(byzantine),
            verifier=FastScheme().verifier(),
            parameters=Parameters(),
            protocol=protocol,
        )
        self._agreement: Final = _Decisions(context)
        self._leaders: Final = _Elections(context)
        self._claims: Final = Claims(context)
        self._invariant: Final = Invariant(context)
        self._validity: Final = _Tokens(context)
        self.has_failed = False
        self.height = 0
        """The index that the violation concerns; 0 if there is none."""
        self.decisions: Final[list[tuple[int, str, int, str | None, str | None]]] = []
        """The time, node, index, token and block of each honest decision of a valid token."""

    def take(self, at_us: int, node: str, fact: Milestone | Claim) -> None:
        """Pass a node's claim, election or decision to the check that is responsible for it."""
        if isinstance(fact, Claim):
            self._feed_check(self._claims, Claimed(at_us, node, fact))
            return
        record = Reached(at_us, node, fact.event, fact.view, fact.sequence, fact.digest, fact.cause)
        if fact.event == LEADER_ELECTED:
            self._feed_check(self._leaders, record)
        elif fact.event == INVALID_DECISION:
            self._feed_check(self._validity, record)
        else:
            self._feed_check(self._agreement, record)

    def tested_invariant(self, at_us: int, node: str, violation: str) -> None:
        """Record a call of the protocol's own invariant; ``violation`` is empty if it held."""
        self._feed_check(self._invariant, InvariantTested(at_us, node, violation))

    def _feed_check(self, check: Check, record: Record) -> None:
        if not self.has_failed:
            check.on_record(record)
            if check.findings:
                self.has_failed = True
                self.height = check.findings[0].height

    def results(self) -> tuple[CheckResult, ...]:
        """The verdicts so far."""
        checks = self._agreement, self._leaders, self._claims, self._invariant, self._validity
        return tuple(check.result() for check in checks if check.is_listed())
