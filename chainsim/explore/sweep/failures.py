"""Groups the failures of a sweep, so that each bug is reported once."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from typing import Final

import msgspec

from chainsim.explore.sweep.outcome import Outcome

GROUPS: Final = 64
"""The maximum number of groups; failures beyond are only counted."""

Key = tuple[str, str, tuple[str, ...]]


class Group(msgspec.Struct, kw_only=True):
    """Failures with the same first violated check, violated in the same way, under the same kinds
    of faults."""

    check: str
    kind: str
    """Of the check: safety, money, liveness or error."""
    faults: tuple[str, ...]
    count: int
    seed: int
    """Of the first one."""
    detail: str
    also: tuple[str, ...]
    """Other checks that its first failure violates."""
    run_dir: str = ""
    shrunk: str = ""
    """The file with the smallest scenario that fails in the same way."""
    scenario: str = ""
    """The scenario of its first failure as TOML, if the seed alone doesn't determine it
    (``coverage``)."""
    category: str = ""
    """The class of the failure, where the check tells several apart."""


class Findings:
    """Groups in the order in which they were found."""

    def __init__(self) -> None:
        self._groups: dict[Key, Group] = {}
        self.kinds: Counter[str] = Counter()
        """How many violations of each kind of check."""
        self.ungrouped = 0
        """Failures beyond the maximum number of groups."""

    @property
    def groups(self) -> tuple[Group, ...]:
        """All groups, first found first."""
        return tuple(self._groups.values())

    def add(self, outcomes: Iterable[Outcome], failures: int) -> None:
        """Add the failures that a chunk kept, in order of seeds, and the number of all its
        failures."""
        for outcome in outcomes:
            failures -= 1
            self.kinds.update(found.kind for found in outcome.found)
            group = self._groups.get(outcome.key)
            if group is not None:
                group.count += 1
            elif len(self._groups) < GROUPS:
                self._groups[outcome.key] = _group(outcome)
            else:
                self.ungrouped += 1
        self.ungrouped += failures


def _group(outcome: Outcome) -> Group:
    first = outcome.found[0]
    return Group(
        check=first.check,
        kind=first.kind,
        faults=outcome.kinds,
        count=1,
        seed=outcome.seed,
        detail=first.detail,
        also=tuple(found.check for found in outcome.found[1:]),
        scenario=outcome.scenario,
        category=first.category,
    )
