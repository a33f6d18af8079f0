"""The parts of a run's summary that give the verdicts of its checks and expectations.

A *check* tests a built-in property, such as agreement. An *expectation* is a requirement that the
scenario states, mostly in its ``[expect]`` table. A *step* is a planned transaction, and a *verb*
is an action of several steps, such as ``pay``. A class named ``…Line`` is one entry of a list in
the summary.
"""

from typing import Final, Literal

import msgspec

from chainsim.checks.base import Stall
from chainsim.results.values.changes import Overtake
from chainsim.support.text.remarks import Remark
from nodes.ledger.values.codes import OK
from scenarios.tables.metrics import METRICS

Subject = Literal[
    "safety",
    "liveness",
    "min_height",
    "max_view_changes",
    "finality_p99",
    "obligations",
    "culprits",
    "sometimes",
    "halt_alone_never",
    "fork_alone_never",
    "max_downtime_per_year",
    "receipts",
    "balance",
    "metric",
    "checks",
    "step",
    "refusals",
    "verb",
    "set_aside",
    "failed_invariants",
]
"""The key of ``[expect]`` from which an expectation comes; ``step`` for an ``expect_code``, and
``verb`` for the outcome of a verb."""
OF_WORKLOAD: Final[tuple[Subject, ...]] = ("step", "refusals", "verb")
"""The subjects of the expectations that come from the workload, and not from ``[expect]``."""

IGNORED: Final = "ignore"
"""The value of ``expect.safety`` or ``expect.liveness`` that accepts either outcome."""

_IMPLIED: Final = (("safety", "holds"), ("liveness", "recovers"), ("verb", OK), ("refusals", OK))
"""The subject and wanted value of each default: that the checks hold, and that steps succeed."""


class FindingLine(msgspec.Struct, frozen=True, kw_only=True):
    """One violation of a check; ``text`` includes its time and place."""

    at_us: int
    node: str
    height: int
    category: str
    text: str
    stall: Stall | None = None
    """The structured details of a finding about missing progress; None for other findings."""


class CheckLine(msgspec.Struct, frozen=True, kw_only=True):
    """A check's verdict. Unless ``judged``, ``ok`` is vacuously true and ``detail`` says why."""

    name: str
    """The name of the check."""
    kind: str
    """The kind of its property, such as ``safety``."""
    ok: bool
    """False if the check found a violation."""
    detail: str
    """The verdict in words."""
    judged: bool = True
    """False if the check had nothing to test."""
    categories: tuple[str, ...] = ()
    """The categories of the check's failures, such as ``no-quorum``."""
    applicable: bool = True
    """False if the property means nothing for the protocol; it is then not ``judged`` either."""
    findings: tuple[FindingLine, ...] = ()
    """Up to 10 violations, preferably distinct ones. Each has ``at_us``, ``node``, ``height``,
    ``category``, ``text`` and ``stall``."""
    findings_omitted: int = 0
    """The number of violations that ``findings`` leaves out."""
    doubt: str = ""
    """A warning that makes the verdict ``!``, and that the closing line shows first, although the
    check passes."""
    repair: str | msgspec.UnsetType = msgspec.UNSET
    """A sentence that is present if ``agreement`` fails, but all honest validators end with the
    same ledger."""
    reverted: bool | msgspec.UnsetType = msgspec.UNSET
    """True if that final ledger dropped the block that was decided first."""

    @property
    def abstention(self) -> str:
        """The label for a check without a verdict: not judged, or not applicable."""
        return "not judged" if self.applicable else "not applicable"


class Shown(msgspec.Struct, frozen=True):
    """The two sides of an expectation as people read them, with separators and units."""

    wanted: str
    got: str


class RootCause(msgspec.Struct, frozen=True):
    """The underlying reason why a step failed or has no result.

    ``kind`` is "absent" if a party was unreachable, and "move" if an investor's change of custodian
    got in the way. Otherwise the cause is the first step that went wrong: it has "failed", or is
    still "unfinished". The other fields describe that step.
    """

    kind: Literal["absent", "failed", "unfinished", "move"]
    party: str
    """The id of the absent party, or else of that step's sender."""
    step: int
    """That step's position in the plan."""
    type: str
    source: str
    """The path of that step in the scenario file."""
    move: Overtake | msgspec.UnsetType = msgspec.UNSET


class StepResult(msgspec.Struct, frozen=True):
    """A verb with an unexpected outcome."""

    text: str
    source: str
    """The verb's path in the scenario file."""
    code: str
    result: str
    """The outcome in words that continue the sentence ``text``, such as "failed"."""
    reason: str

    def fate(self, cause: str = "") -> str:
        """The result with its reason, or with a deeper ``cause`` in its place."""
        reason = cause or self.reason
        return f"{self.result} because {reason}" if reason else self.result


class ExpectationLine(msgspec.Struct, frozen=True, kw_only=True):
    """One expectation of the scenario and whether it was met."""

    name: str
    """The name of the expectation."""
    ok: bool
    """False if the expectation fails the run."""
    wanted: str
    """The value that the scenario expects; ``ignore`` if it accepts any."""
    got: str
    """The value that the run produced."""
    applicable: bool = True
    """False if the run can't show what is expected; ``ok`` is then vacuously true."""
    subject: Subject | None = None
    """Its key in ``[expect]``, ``step`` for a scripted step, or ``verb``."""
    readable: Shown | msgspec.UnsetType = msgspec.UNSET
    """``wanted`` and ``got`` with separators and units, if that differs from a scenario's
    notation."""
    covered: str = ""
    """What the expectation examined, and what it left out."""
    doubt: str | msgspec.UnsetType = msgspec.UNSET
    """A warning that the run's closing line shows, although the expectation is met."""
    clause: str | msgspec.UnsetType = msgspec.UNSET
    """For a verb with an unexpected outcome: a sentence on it. Up to release 0.12.0, it is
    unset."""
    root_cause: RootCause | msgspec.UnsetType = msgspec.UNSET
    """For a verb or scripted step that unexpectedly did not succeed. It has a ``kind`` (``absent``,
    ``failed``, ``unfinished`` or ``move``), ``party``, ``step``, ``type``, ``source`` and any
    ``move``. Up to release 0.13.0, it is unset."""
    step: StepResult | msgspec.UnsetType = msgspec.UNSET
    """The parts of ``clause``. Up to release 0.13.0, it is unset."""
    missed: bool | msgspec.UnsetType = msgspec.UNSET
    """Set if the expectation is not met although ``ok`` is true, as only older runs allowed."""
    missed_keys: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET
    """For the subject ``set_aside``, which only older runs have: the expectations that an option
    made optional, and that the run missed."""
    note: str | msgspec.UnsetType = msgspec.UNSET
    """For a limit on money that is met: the failures in other assets, which it doesn't cover."""
    remarks: tuple[Remark, ...] | msgspec.UnsetType = msgspec.UNSET
    """A verb's remarks, whose text is also in ``covered`` or ``got``. Unset if it has none. Each
    has a ``text`` and a ``kind``: ``success``, or the warnings ``old-account``, ``left-behind``,
    ``unfinished`` and ``caveat``. Up to release 0.14.0, it is unset."""
    untested: bool | msgspec.UnsetType = msgspec.UNSET
    """Set for a limit or check that fails because the run didn't test it."""
    figure: str | msgspec.UnsetType = msgspec.UNSET
    """For the subject ``metric``: the name of the figure that it limits. Up to release 0.19.0, it
    is unset."""

    @property
    def warnings(self) -> list[Remark]:
        """A verb's remarks, apart from those that only confirm its success."""
        if self.subject == "verb" and self.covered and not self.remarks:
            # An older run stored its remarks only as text. That may hold a warning, so treat it as
            # one.
            return [Remark("caveat", self.covered)]
        return [remark for remark in self.remarks or () if remark.is_warning]

    @property
    def is_met(self) -> bool:
        return self.ok and not self.missed

    @property
    def title(self) -> str:
        """The name to display. For a limit on a figure, it is that figure's label."""
        if not self.figure:
            return self.name
        # A contract's figure is not in ``METRICS``, and has no label.
        return METRICS[self.figure].label if self.figure in METRICS else self.figure

    @property
    def shown(self) -> Shown:
        """The expected and the actual value, worded for display."""
        if self.missed_keys is not msgspec.UNSET:
            got = self.got if self.missed_keys else "all met anyway"
            return Shown(f"your changes made {self.wanted} optional", got)
        return self.readable or Shown(self.wanted, self.got)

    @property
    def asked(self) -> bool:
        """Whether the expectation counts: False if it is ignored or not applicable."""
        return self.applicable and self.wanted != IGNORED

    @property
    def is_implied(self) -> bool:
        """Whether every scenario expects this without saying so, as it expects safety."""
        # The earliest releases stored no subject, but their names of safety and liveness equal it.
        return (self.subject or self.name, self.wanted) in _IMPLIED


class MisbehaviourLine(msgspec.Struct, frozen=True, kw_only=True):
    """Proven misbehaviour; ``evidence`` is a file in the run folder."""

    node: str
    kind: str
    evidence: str


class ClaimLine(msgspec.Struct, frozen=True):
    """One of two claims that contradict each other; ``value`` is JSON text."""

    node: str
    at_us: int
    key: str
    value: str


class FirstViolation(msgspec.Struct, frozen=True, kw_only=True):
    """The earliest violation of a run; ``meaning`` explains it in plain words."""

    check: str
    """The name of the violated check."""
    at_us: int
    """The time of the violation."""
    node: str
    """The node at which it was found."""
    height: int
    """The height at which it was found."""
    meaning: str
    """What the violation means."""
    stall: Stall | None = None
    """The diagnosis, if the violation is a stall; otherwise None."""
    claims: tuple[ClaimLine, ...] = ()
    """Two contradicting claims, the earlier first, each with ``node``, ``at_us``, ``key`` and
    ``value`` (as JSON text); otherwise empty."""
