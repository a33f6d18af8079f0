"""Plain-language phrases for roles, faults and failures, for non-technical readers."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from chainsim.checks import RANKS
from chainsim.results.summary import RunSummary, Subject
from nodes.ledger import codes
from scenarios.faults import FAULTS
from scenarios.metrics import METRICS

ROLES: Final = {
    "ministry": "the finance ministry",
    "central-bank": "the central bank",
    "licensor": "the licensing authority",
    "registrar": "the securities registrar",
}
"""Phrases for roles that only one institution has; the others are called by name."""

LASTING: Final = {kind: fault.PHRASE for kind, fault in FAULTS.items() if not fault.SUDDEN}
"""Phrases for the kinds of fault that last for a time."""
SUDDEN: Final = {kind: fault.PHRASE for kind, fault in FAULTS.items() if fault.SUDDEN}
"""Phrases for the fault kinds whose duration is irrelevant."""

BROKEN: Final = {it.name: it.phrase for it in sorted(RANKS, key=RANKS.__getitem__) if it.phrase}
"""Phrase for each violated property, most severe first."""
DOUBTFUL: Final = frozenset(check.name for check in RANKS if check.doubts_ownership)
FORMAL: Final = frozenset(check.name for check in RANKS if check.formal)

REFUSALS: Final = {
    codes.E_CAP: "a limit of the ledger was reached",
    codes.E_COUNTRY: "the holder's country was not allowed",
    codes.E_DEADLINE: "the deadline had passed",
    codes.E_DENOM: "the amount was no multiple of the denomination",
    codes.E_EXPIRED: "the request had expired",
    codes.E_FREE_BAL: "the available balance was too low",
    codes.E_FROZEN: "the holdings were frozen",
    codes.E_FUNDS: "the payer had too little cash",
    codes.E_FX_STALE: "there was no current exchange rate",
    codes.E_LATE: "the request came after the close",
    codes.E_LICENCE: "a licence was missing",
    codes.E_MAXBAL: "the holder's limit was reached",
    codes.E_PAUSED: "the ledger was paused",
    codes.E_ROLE: "the sender was not authorised",
    codes.E_STATE: "a step did not fit the state of the ledger",
    codes.E_UNVERIFIED: "a holder's identity was not verified",
}
"""Phrases for the receipt codes with which settlements commonly fail."""

STALLS: Final = {
    "lost-state": "the network stood still, as too many validators were not to be relied on",
    "no-quorum": "the network stood still, as too few validators could work together",
    "livelock": "the network stood still: its validators kept changing their leader",
    "deadlock": "the network stood still",
    "empty-blocks": "the network kept running, but recorded nothing that users asked for",
    "starvation": "some users were not served, while others were",
    "laggard": "a validator fell behind the others and did not catch up in time",
    "mute": "a validator was back, but took no part in decisions any more",
    "old-view": "a validator was back, but did not follow the others to their leader",
    "groundless-view-change": "validators changed their leader without a reason",
    "short-timeouts": "validators kept giving their leader less time than the network needs",
    "long-timeouts": "validators would wait too long for the next leader that fails",
    "broken-invariant": "a validator left a step of the protocol undone that was due",
    "not-forwarded": "a validator did not tell all others of a request that was waiting",
    "silent-client": "some users did not ask again for what was lost",
    "late": "some users were served later than the scenario allows",
    "client-down": "some users' own machines were down, so they got no answer",
    "client-cut-off": "some users were cut off and got no answer",
}
"""Phrase for each category of liveness failure, most severe first."""

MISSED: Final[dict[Subject | None, str]] = {
    None: "{name} is {got} (wanted: {wanted})",
    "safety": "the outcome is not the expected one ({got}; wanted: {wanted})",
    "liveness": "the service did not turn out as expected ({got}; wanted: {wanted})",
    "min_height": "the ledger recorded less than it must",
    "max_view_changes": "the validators changed their leader too often ({got}; wanted: {wanted})",
    "finality_p99": "answers took too long (99 % came within {got}; wanted: {wanted})",
    "obligations": "not every obligation was met in time",
    "culprits": "caught cheating: {got}; expected: {wanted}",
    "sometimes": "something that the scenario is about never happened",
    "halt_alone_never": "validators of one kind, city or owner can stop the network by themselves",
    "fork_alone_never": "validators of one kind, city or owner can split the ledger by themselves",
    "max_downtime_per_year": "too much downtime is expected in a year ({got}; wanted: {wanted})",
    "receipts": "the ledger answered some transactions otherwise than expected",
    "step": "the ledger answered some transactions otherwise than expected",
    "refusals": "the ledger answered some transactions otherwise than expected",
    "balance": "an account does not hold what it must",
}
"""The phrase for an unmet expectation, by subject; the key None is the default."""

IN_HOURS: Final = {
    "uptime_ppm": "of the opening hours, the network was in service",
    "time_down": "of the opening hours were without service",
    "time_slow": "of the opening hours had slow service",
}
"""The words after a figure that counts only opening hours."""


def plain(summary: RunSummary, name: str) -> str:
    """The plain-language description of the figure ``name``, shown after its value."""
    return (IN_HOURS.get(name) if summary.service.hours else None) or METRICS[name].plain


def refusal(code: str) -> str:
    """Says in words why the ledger refused a settlement."""
    return REFUSALS.get(code, f"a rule of the ledger forbade it ({code})")


def listed(words: list[str]) -> str:
    """Joins words as ``a, b and c``."""
    return " and ".join(filter(None, (", ".join(words[:-1]), *words[-1:])))


def sentences(found: Iterable[str]) -> str:
    """Turns clauses into sentences, and skips empty ones."""
    return " ".join(f"{text[0].upper()}{text[1:]}." for text in found if text)


def spelled(count: int) -> str:
    """A count in words up to ten, and in digits above."""
    words = ("none", "one", "two", "three", "four", "five", "six", "seven", "eight", "nine", "ten")
    return words[count] if count < len(words) else f"{count:,}"
