"""No claim of an honest validator contradicts an earlier one, or relies on a false quorum.

A claim is an invariant that the protocol states itself, such as "my vote in term 4 is v2". A run
without claims doesn't list this property. Claims change neither a run's timing nor its digest or
trace; ``exhaust`` and deployed networks ignore them. Sweeps group violations by the first word of
the key, and ``Finding.claims`` holds the offending claims.

Each claim has a key, a value and a *rule*. The rule ``same`` forbids another value for the key;
``grows``, ``at-least`` and ``at-most`` compare with the stored value; ``backed`` and ``covers``
need a quorum of claimed votes (``claimed_votes.py``).
"""

import json
import re
from collections import Counter, OrderedDict
from typing import Final

from msgspec.structs import replace

from chainsim.checks.base import FINDINGS_KEPT, Check, CheckResult, Text, format_exact_time
from chainsim.checks.context import CheckContext, RunEnd
from chainsim.checks.safety.claimed_votes import ClaimedVotes
from chainsim.trace.epochs import Epochs
from chainsim.trace.records import Claimed, Executed, NodeChanged, Record, VotesLost
from consensus.claims import QUORUM_RULES, RULES, Value, is_below, is_same
from consensus.errors import IncomparableClaims
from consensus.types import Committee, NodeId

MAX_KEYS: Final = 100_000
"""Maximum number of stored keys, and of stored votes; the oldest is then forgotten. That may hide a
violation but never causes one, because any claim about an unknown key passes."""
SHOWN_CHARACTERS: Final = 120
"""A finding abbreviates longer keys and values."""

_LEMMA: Final = re.compile(r"[A-Za-z_-]*")
"""Matches the first word of a claim's key, such as "vote" in "vote/4", to group findings."""
_FORBIDDEN: Final = {
    "same": "another",
    "grows": "a smaller",
    "at-least": "a smaller",
    "at-most": "a larger",
}
"""For each rule of a claim, the words for the value that it forbids."""


class Claims(Check):
    """Compares each claim with the one that is stored for its key, or with the votes for it.

    A *vote* is a node's first claim for a key. For example, ``backed`` on "vote/4" = "v2" holds if
    a quorum has claimed that value for that key. The trace is ``lossless`` in a simulation, but not
    if it was merged from real processes.
    """

    name = "claims"
    phrase = "a validator broke a rule that its protocol states about itself"
    subscribes = (Claimed, VotesLost, Executed, NodeChanged)

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        self._stored: Final[OrderedDict[tuple[NodeId, str], Claimed]] = OrderedDict()
        """(node, key) -> the claim that first stated the key's present value. The node is "" for a
        claim about the whole cluster."""
        self._votes: Final = ClaimedVotes(MAX_KEYS)
        self._epochs: Final = Epochs(context.committee)
        self._killed: Final[set[NodeId]] = set()
        """The real processes that were stopped, whose last votes may be missing from the trace."""
        self._postponed: Final[list[Claimed]] = []
        """Quorum claims that lacked votes when they were made, and are judged again at the end."""
        self._rules: Final[Counter[str]] = Counter()
        """The number of claims seen, by rule."""
        self._has_forgotten = False
        self._height = 0
        """The last block from which ``_epochs`` has learnt; each is read only once."""

    def on_record(self, record: Record) -> None:
        """Check one claim. Raises ``IncomparableClaims`` if the claims themselves are malformed."""
        if record.node not in self.context.honest:
            return
        if type(record) is Claimed:
            self._rules[record.claim.rule] += 1
            if record.claim.rule in QUORUM_RULES:
                # A trace merged from real processes may show a vote late. During a change of the
                # validators, any trace may show the new set late. In both cases, a claim that
                # lacks its quorum is judged again at the end.
                is_final = self.context.lossless and not self._epochs.is_changing
                self._count_votes(record, is_final=is_final)
            else:
                self._compare(record)
        elif type(record) is Executed and record.block and record.sequence > self._height:
            self._height = record.sequence
            self._epochs.learn(record.block)
        elif type(record) is VotesLost:
            self._release(record.node)
        elif type(record) is NodeChanged and record.state == "down" and not self.context.lossless:
            self._killed.add(record.node)

    def has_failed_for_good(self) -> bool:
        # Wait for postponed claims, since one of them may turn out to be the earliest violation.
        return bool(self.findings) and not self._postponed

    def at_end(self, end: RunEnd) -> None:
        for record in self._postponed:
            self._count_votes(record, is_final=True)
        self.findings.sort(key=lambda finding: finding.at_us)

    def _compare(self, record: Claimed) -> None:
        claim = record.claim
        key = record.node if claim.scope == "node" else "", claim.key
        earlier = self._stored.get(key)
        if earlier is not None and is_same(earlier.claim.value, claim.value):
            return
        if earlier is not None and self._contradicts(earlier, record):
            what = (
                f"claimed {_shown(claim.key)} = {_shown(claim.value)}, but {self._origin(earlier)} "
                f"{_shown(earlier.claim.value)}. The rule {claim.rule} forbids "
                f"{_FORBIDDEN[claim.rule]} value"
            )
            self._report(what, earlier, record)
        elif claim.rule in ("same", "grows"):
            if earlier is None and claim.scope == "node":
                self._votes.add(record)
            self._stored[key] = record
            self._stored.move_to_end(key)
            if len(self._stored) > MAX_KEYS:
                self._stored.popitem(last=False)
                self._has_forgotten = True

    def _count_votes(self, record: Claimed, *, is_final: bool) -> None:
        """Check a claim that relies on a quorum. A quorum of any validator set so far will do."""

        def matches(vote: Claimed) -> bool:
            is_equal = is_same(vote.claim.value, record.claim.value)
            return is_equal or not self._contradicts(vote, record)

        observed = self.context.honest - self._killed
        backers: list[NodeId] = []
        for committee in self._epochs.all():
            backers = self._votes.backers(record.claim, committee, observed, matches)
            if len(backers) >= committee.safe_quorum:
                return
        if is_final:
            self._report(self._shortfall(record, committee, backers), record)
        elif len(self._postponed) < MAX_KEYS:
            self._postponed.append(record)

    def _shortfall(self, record: Claimed, committee: Committee, backers: list[NodeId]) -> str:
        """Describe who backs a claim that lacks a quorum, and why the others don't count."""
        claim, honest = record.claim, self.context.honest
        counted = (
            ", ".join(id_ if id_ in honest else f"Byzantine {id_}" for id_ in backers) or "none"
        )
        relation = "=" if claim.rule == "backed" else "<="
        opening = (
            f"relied on a quorum for {_shown(claim.key)} {relation} {_shown(claim.value)}, but has "
            f"{len(backers)} of the {committee.safe_quorum} votes needed ({counted})"
        )
        sentences = [opening]
        signers = Counter(committee.ids if claim.by is None else claim.by)
        votes = {vote.node: vote.claim.value for vote in self._votes.of(claim.key)}
        absent = []
        for node, count in signers.items():
            if node not in committee:
                sentences.append(f"The signer {_shown(node)} is not a validator")
            elif node in backers:
                if count > 1:
                    sentences.append(f"{node} is listed {count} times")
            elif node in votes:
                sentences.append(f"{node} claimed {_shown(votes[node])}")
            else:
                absent.append(node)
        if len(signers) < committee.safe_quorum:
            unlisted = ", ".join(id_ for id_ in committee.ids if id_ not in signers)
            sentences.append(f"The signers don't include {unlisted}")
        if absent:
            sentences.append(f"{', '.join(absent)} claimed no vote for this key")
            sentences.append("A vote must be claimed before any node counts it")
        return ". ".join(sentences)

    def _release(self, node: NodeId) -> None:
        """Forget what a node claimed about itself: without its disk, it can only return as a new
        node. Its claims about the cluster still bind every node."""
        for key in [key for key in self._stored if key[0] == node]:
            del self._stored[key]

    def _contradicts(self, earlier: Claimed, later: Claimed) -> bool:
        """Whether two claims of different values break the rule of the later one."""
        rule, old, new = later.claim.rule, earlier.claim.value, later.claim.value
        try:
            # ``at-most`` forbids a larger value; the other ordered rules forbid a smaller one.
            return rule in ("same", "backed") or is_below(new, old) != (rule == "at-most")
        except TypeError:
            raise IncomparableClaims(
                f"The protocol's claims about {_shown(later.claim.key)} can't be ordered: "
                f"{self._origin(earlier)} {_shown(old)}, and {self._origin(later)} {_shown(new)}. "
                "Give all values of a key the same type, or use null for a missing value."
            ) from None

    def _origin(self, record: Claimed) -> str:
        return f"at {format_exact_time(self.context.clock, record.at_us)} {record.node} claimed"

    def _report(self, what: str, *claims: Claimed) -> None:
        last, is_kept = claims[-1], len(self.findings) < FINDINGS_KEPT
        self.fail(last.at_us, last.node, 0, Text("{}", what), _LEMMA.findall(last.claim.key)[0])
        if is_kept:
            self.findings[-1] = replace(self.findings[-1], claims=claims)

    def result(self) -> CheckResult:
        return replace(
            super().result(), claim_rules=tuple(rule for rule in RULES if rule in self._rules)
        )

    def is_listed(self) -> bool:
        return bool(self._rules)

    def empty(self) -> str:
        return "" if self._rules else "the protocol made no claim"

    def held(self) -> str:
        limit = f"; only the latest {MAX_KEYS:,} keys were kept" if self._has_forgotten else ""
        return f"no contradiction among {self._rules.total():,} claims{limit}"


def _shown(value: Value) -> str:
    """A key or value as JSON, which is safe to print."""
    text = json.dumps(value, default=bytes.hex)
    return text if len(text) <= SHOWN_CHARACTERS else f"{text[:SHOWN_CHARACTERS]}…"
