"""The result of the search of contracts' calls as plain values, which ``explore --json`` prints.

That search (``chainsim.explore.calls``) precedes the seeds of a sweep, whose report contains it.
"""

from typing import Literal

import msgspec

from chainsim.support.exit_codes import ExitCode, decisive_exit_code


class OwnStep(msgspec.Struct, frozen=True):
    """A verb or a scripted transaction of the user's scenario."""

    at_us: int
    """The time for which it is planned."""
    text: str
    """A short description, such as ``issue 5 USD to ann``."""


class DrawnStep(msgspec.Struct, frozen=True):
    """A step that the search drew."""

    at_us: int
    """Its time in the run."""
    verb: dict[str, str]
    """Its keys in a scenario file, such as ``call`` and ``by``."""


class CallFind(msgspec.Struct, frozen=True, kw_only=True):
    """A sequence of steps that ends in a failure of a contract."""

    kind: Literal["exception", "invariant", "lost-hold"]
    """``exception``, ``invariant`` or ``lost-hold``."""
    name: str
    """The invariant, ``CONTRACT.lost-hold``, or the exception's type and line."""
    own_steps: tuple[OwnStep, ...]
    """The scenario's own steps that lead to the failure, each with ``at_us`` and ``text``."""
    steps: tuple[DrawnStep, ...]
    """The steps that the search drew, each with ``at_us`` and the keys of its ``verb``."""
    is_confirmed: bool
    """Whether a full run of ``file`` fails too."""
    detail: str
    """The failure of that run, or else why the find is not confirmed."""
    file: str
    """The saved scenario."""
    other_failures: tuple[str, ...] = ()
    """Up to three further failures of the full run."""

    @property
    def exit_code(self) -> ExitCode:
        """That of the full run. A find that it doesn't confirm is no violation, and no pass."""
        if not self.is_confirmed:
            return ExitCode.EXPECTATION
        return ExitCode.INTERNAL if self.kind == "exception" else ExitCode.SAFETY


class MethodSummary(msgspec.Struct, frozen=True, kw_only=True):
    """The calls of one method."""

    name: str
    """``CONTRACT.METHOD``."""
    accepted: int
    """The number of accepted calls."""
    refused: int
    """The number of refused calls."""
    commonest_refusal: str
    """The contract's reason or the ledger's code; empty if no call was refused."""
    accepted_from: tuple[str, ...]
    """The parties of which a call was accepted."""
    commonest_ledger_refusal: str = ""
    """The commonest code with which the ledger refused a call; empty if it refused none."""


class StrangerGain(msgspec.Struct, frozen=True, kw_only=True):
    """A party that no setting names made money by its own calls alone. That is no failure."""

    party: str
    """Its name."""
    amounts: tuple[str, ...]
    """Its gain in each asset, such as ``5.00 USD``."""
    calls: tuple[str, ...]
    """Its calls, as a scenario writes them."""


class CallSearchReport(msgspec.Struct, frozen=True, kw_only=True):
    """The search of the contracts' calls."""

    calls: int
    """The number of calls made, accepted or refused."""
    cpu_s: float
    """The CPU time of all jobs, without shrinking and confirming."""
    cut_short_by: Literal["time", "interrupt"] | None
    """``time`` or ``interrupt``, if ``--time`` or Ctrl-C ended the search."""
    senders: tuple[str, ...]
    """The parties that made calls, including any that the scenario only implies."""
    methods: tuple[MethodSummary, ...]
    """The calls of each method."""
    finds: tuple[CallFind, ...]
    """One find for each failure."""
    gain: StrangerGain | None
    """A stranger's gain, if the search saw one."""

    @property
    def confirmed(self) -> tuple[CallFind, ...]:
        """The finds that a full run has repeated."""
        return tuple(find for find in self.finds if find.is_confirmed)

    @property
    def has_tested(self) -> bool:
        """Whether a call was accepted. Refused calls change nothing, so they test little."""
        return any(method.accepted for method in self.methods)

    def exit_code(self, *, is_alone: bool) -> ExitCode:
        """The exit code that the search calls for. If it ``is_alone``, without seeds after it, it
        passes only if it has tested something."""
        codes = [find.exit_code for find in self.finds]
        if self.cut_short_by == "interrupt":
            codes.append(ExitCode.INTERRUPTED)
        if is_alone and not self.has_tested:
            codes.append(ExitCode.EXPECTATION)
        return decisive_exit_code(codes)
