"""Tells whether a user's protocol, behaviour or check has been edited since a run was recorded.

A run stores a *fingerprint* (hash) of each such class. A replay compares them, because changed code
would explain a different outcome.
"""

from collections.abc import Iterable, Mapping
from typing import Final, Literal, NamedTuple

from chainsim.support.exit_codes import Refused
from chainsim.users_protocols.external.protocol_code import UNKNOWN, running_digest
from consensus.declaring.external import command_of
from consensus.errors import ConfigurationError
from scenarios.schema import Scenario
from scenarios.user_code.users_code import users_code

CodeState = Literal["same", "changed", "missing", "unknown"]

_PHRASES: Final[dict[CodeState, str]] = {
    "same": "the code of the {} is unchanged",
    "changed": "the code of the {} has changed since the run",
    "missing": "the {} can't be imported",
    "unknown": "it is unknown whether the code of the {} has changed since the run",
}


class ComparedCode(NamedTuple):
    """One of the user's classes, and how its code relates to that of the recorded run."""

    name: str
    kind: str
    state: CodeState

    def __str__(self) -> str:
        return _PHRASES[self.state].format(f"{self.kind} {self.name}")


def code_fingerprints(scenario: Scenario) -> dict[str, str]:
    """The digest of each of the user's classes in a scenario; empty if it can't be imported."""
    return _fingerprints(users_code(scenario))


def _fingerprints(names: Iterable[str]) -> dict[str, str]:
    digests = {}
    for name in names:
        if command_of(name) is None:
            try:
                digests[name] = running_digest(name)
            except ConfigurationError, Refused:
                digests[name] = ""
    return digests


def compare_code(scenario: Scenario, recorded: Mapping[str, str]) -> tuple[ComparedCode, ...]:
    """Import the user's classes, and compare them with the ``recorded`` fingerprints."""
    return compare_classes(users_code(scenario), recorded)


def compare_classes(
    kinds: Mapping[str, str], recorded: Mapping[str, str]
) -> tuple[ComparedCode, ...]:
    """Like ``compare_code``, for the classes whose kinds are given by their names."""
    return tuple(
        ComparedCode(name, kinds[name], code_state(recorded.get(name), digest))
        for name, digest in _fingerprints(kinds).items()
    )


def code_state(recorded: str | None, now: str) -> CodeState:
    """Tells whether a class has changed, from the fingerprint that the run ``recorded`` (None if it
    recorded none) and its fingerprint ``now`` (empty if it can't be imported)."""
    if not now:
        return "missing"
    if not recorded or UNKNOWN in (recorded, now):
        return "unknown"
    return "same" if recorded == now else "changed"
