"""Finds the verbs that were refused without the test noticing.

A *verb* is a party's action, such as ``pay``. A refused one raises nothing, because tests often
expect the refusal. A test that never reads the result, however, goes on as if the verb had worked.
"""

from collections.abc import Callable, Iterator
from functools import partial
from typing import Any, Final

from msgspec.structs import asdict

from chainsim.processes.deployed.intents import Result
from chainsim.runs.live_business.recording import Recording
from chainsim.support.user_warnings import Caller, caller
from chainsim.testing.false_passes.oversights import Oversight


class UnreadRefusals:
    """The verbs that a test's parties have sent to one cluster, and whose results it has read. A
    verb is known by its index in the recording, which a replay of the run keeps."""

    def __init__(self, recording: Recording) -> None:
        self._recording: Final = recording
        self._places: Final[dict[int, Caller]] = {}
        self._delivered: Final[set[int]] = set()
        """The refused verbs whose results the test has been given."""
        self._read: Final[set[int]] = set()

    def note_sent(self, index: int) -> None:
        self._places[index] = caller()

    def watched(self, index: int, result: Result) -> Result:
        """Return the final ``result`` of a verb, in a form that notes when the test reads it."""
        if result.ok:
            return result
        self._delivered.add(index)
        copy = _WatchedRefusal(**asdict(result))
        copy.__dict__["on_read"] = partial(self._read.add, index)
        return copy

    def note_lookup(self, party: str, receipt: Result) -> None:
        """Note that a party has looked up a ``receipt``, by its reference or its request number."""
        for index in self._places:
            outcome = self._recording.sent[index].outcome
            own = outcome and outcome.receipt
            has_number = own and (own.client, own.number) == (party, receipt.number)
            if has_number or self._identity(index) == (party, receipt.reference, receipt.code):
                self._read.add(index)

    def _identity(self, index: int) -> tuple[str, str | int, str]:
        """The owner, reference and code of a verb, which its repetitions share. So it is enough to
        read one of their results. The index stands in for a missing reference."""
        sent = self._recording.sent[index]
        code = sent.outcome.code if sent.outcome else ""
        return sent.verb.owner, sent.verb.spec.reference or index, code

    def unread(self, *, is_over: bool) -> Iterator[Oversight]:
        """Yield each refusal that the test has not read. Unless the test ``is_over``, it may yet
        ask a verb's handle, so only the results count that it has been given."""
        known = set(map(self._identity, self._read))
        for index, place in self._places.items():
            outcome = self._recording.sent[index].outcome
            if outcome is None or outcome.ok or self._identity(index) in known:
                continue
            if outcome.code and (is_over or index in self._delivered):
                yield Oversight(
                    place,
                    f'"{self._recording.verbs[index]}" was refused with {outcome.code}, and the '
                    "test has not read its result. If that is intended, assert the result's code",
                )


class _WatchedRefusal(Result, dict=True):
    """The result of a refused verb. A test that reads only its height or latency hasn't seen the
    refusal. ``ok`` and the truth value read ``code``."""

    def __getattribute__(self, name: str) -> Any:
        if name in ("code", "detail"):
            on_read: Callable[[], None] | None = self.__dict__.get("on_read")
            if on_read is not None:  # a copy has none
                on_read()
        return super().__getattribute__(name)

    def _plain(self) -> Result:
        return Result(**{name: getattr(self, name) for name in self.__struct_fields__})

    def __repr__(self) -> str:
        return repr(self._plain())

    def __eq__(self, other: object) -> bool:
        return self._plain() == other

    def __ne__(self, other: object) -> bool:
        return self._plain() != other

    __hash__ = None  # type: ignore[assignment]
