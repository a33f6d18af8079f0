"""Groups the failures of a sweep (one scenario under many seeds), to report each bug once.

Runs are grouped by their worst violation, and exceptions by their type and line. A ``Group`` keeps
the details of its first failure only. To *shrink* a failure is to find a smaller scenario that
fails in the same way. ``Node`` is the base class of users' own protocols.
"""

from collections import Counter
from collections.abc import Iterable

import msgspec

from chainsim.checks.base import Stall
from chainsim.explore.sweep import determinism
from chainsim.explore.sweep.outcome import SEVERITY, Found, Outcome


class Group(msgspec.Struct, kw_only=True):
    """Failing runs that share the check, category and exception of their worst violation."""

    check: str
    """The name of the violated check."""
    kind: str
    """The violation's kind: safety, money, liveness or error."""
    faults: tuple[str, ...]
    """The kinds of fault in its first failure."""
    count: int
    """The number of failures in the group."""
    seed: int
    """The first failing seed."""
    detail: str
    """The violation of its first failure, in words."""
    also: tuple[str, ...]
    """Other checks that its first failure violates."""
    run_dir: str = ""
    """The folder of its first failure; empty if no run was saved."""
    shrunk: str = ""
    """The file with the smallest scenario that fails in the same way."""
    scenario: str = ""
    """The scenario of its first failure as TOML; empty if it wasn't recorded."""
    category: str = ""
    """The sort of violation within the check, if the check distinguishes several."""
    ledger_only: bool = False
    """Whether its first failure occurred on a ledger without a network."""
    repeat: str = ""
    """The command that repeats such a failure, if no run folder shows it."""
    stall: Stall | None = None
    """The diagnosis and facts of its first failure, if that is a lack of progress."""
    shrunk_failure: Found | None = None
    """The violation in the scenario ``shrunk``, with its own ``stall``."""
    exception: str = ""
    """The type and line of a ``Node``'s exception."""
    seems_diskless: bool = False
    """Whether a node restarted in its first failure without having written anything to disk."""
    needs_hash_seed: bool = False
    """Whether the failure goes away with a fixed ``PYTHONHASHSEED``, as when the protocol loops
    over a set. Shrinking such a failure is of no use."""
    recorded_by: str = ""
    """The chainsim version that found the first failure, if a resumed sweep could not reproduce it.
    The failure is then reported from the saved record, without a run folder."""
    background: tuple[str, ...] = ()
    """Sentences on what preceded its first failure: the epoch, if the validator set or a key has
    changed; a recent state transfer; and a message that an honest validator refused."""

    @property
    def title(self) -> str:
        """The check, with a ``Node``'s exception or the category of a violated property."""
        if self.exception:
            return f"{self.check}: {self.exception}"
        has_category = self.category and self.kind != "error"
        return f"{self.check}: {self.category}" if has_category else self.check

    @property
    def is_mismatch(self) -> bool:
        """Whether the failure is that two executions of one seed differed. A single run can't show
        that, so it can't be shrunk, and the run in ``run_dir`` may look normal."""
        return self.check == determinism.CHECK

    @property
    def conditions(self) -> str:
        """The faults of its first failure, in words."""
        if self.is_mismatch:
            return "run twice"
        return "ledger alone" if self.ledger_only else ", ".join(self.faults) or "no faults"


class Findings:
    """Counts and groups the failing runs of a sweep."""

    def __init__(self) -> None:
        self._groups: dict[tuple[str, ...], Group] = {}
        self.kinds: Counter[str] = Counter()
        """The number of runs with a violation of each kind."""

    @property
    def groups(self) -> tuple[Group, ...]:
        """All failure groups, in order of discovery."""
        return tuple(self._groups.values())

    @property
    def ranked(self) -> tuple[Group, ...]:
        """All failure groups, the most severe first."""
        return tuple(sorted(self.groups, key=lambda group: -SEVERITY[group.kind]))

    def add(self, outcomes: Iterable[Outcome]) -> None:
        """Count and group failing runs, which must arrive in seed order."""
        for outcome in outcomes:
            self.kinds.update({found.kind for found in outcome.found})
            if group := self._groups.get(outcome.key):
                group.count += 1
            else:
                self._groups[outcome.key] = _new_group(outcome)


def _new_group(outcome: Outcome) -> Group:
    first = outcome.worst
    return Group(
        check=first.check,
        kind=first.kind,
        faults=outcome.kinds,
        count=1,
        seed=outcome.seed,
        detail=first.detail,
        also=tuple(dict.fromkeys(f.check for f in outcome.found if f.check != first.check)),
        scenario=outcome.scenario,
        category=first.category,
        ledger_only=outcome.ledger_only,
        stall=first.stall,
        background=first.background,
        exception=first.exception,
        seems_diskless=first.seems_diskless,
        needs_hash_seed=first.needs_hash_seed,
        recorded_by=outcome.recorded_by,
    )
