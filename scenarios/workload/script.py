"""``script``: named parties send given transactions at given times."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Annotated, Any

import msgspec

from nodes.ledger.transactions import Transaction
from scenarios.errors import ScenarioError, unknown
from scenarios.genesis_spec import PartyId
from scenarios.syntax.conversion import entries, whole
from scenarios.table import Table
from scenarios.units import Duration, takes_file
from scenarios.workload.base import Context, Submission, Workload
from scenarios.workload.bodies import CODES, read_body


class Step(Table, frozen=True, kw_only=True, rename={"from_": "from"}):
    """One scripted transaction."""

    at: Duration
    """The virtual time at which the transaction is sent."""
    from_: PartyId
    """The sending party."""
    tx: str
    """The transaction type, for instance TRANSFER: docs/reference/ledger.md lists all."""
    body: dict[str, Any] = {}  # noqa: RUF012 - msgspec copies it
    """The fields of the transaction."""
    cosigners: tuple[PartyId, ...] = ()
    """Parties that countersign."""
    expiry_height: Annotated[int, msgspec.Meta(ge=0, lt=2**62)] = 0
    """The last height at which the transaction may execute; 0: no limit."""
    expect_code: str | None = None
    """The expected receipt code."""


class Script(Workload, frozen=True, kw_only=True, tag="script"):
    """An explicit list of transactions, sent in order of ``at``."""

    steps: Annotated[tuple[Step, ...], takes_file("steps")]
    """The transactions, in any order."""

    def submissions(self, context: Context) -> Iterator[Submission]:
        def never(path: str, message: str) -> None:
            raise AssertionError(f"{path}: {message}")

        for index, step in sorted(enumerate(self.steps), key=lambda item: item[1].at):
            body = read_body(step.tx, step.body, context.keys, never)
            assert body is not None
            yield Submission(
                step.at,
                step.from_,
                step.tx,
                Transaction(body, step.expiry_height).encode(),  # type: ignore[arg-type]
                step.cosigners,
                step.expect_code or "",
                f"steps[{index}]",
            )

    def problems(self, context: Context) -> Iterator[ScenarioError]:
        parties = [party.id for party in context.genesis.parties]
        for base, step in entries("steps", self.steps, Step):
            named = [(f"{base}.from", step.from_)]
            named += entries(f"{base}.cosigners", step.cosigners, str)
            for path, party in named:
                yield from unknown(path, "party", party, parties)
            if whole(step.at) and step.at > context.duration_us:
                yield ScenarioError(f"{base}.at", "later than the end of the run (duration)")
            yield from unknown(f"{base}.expect_code", "code", step.expect_code, CODES)
            if whole(step.tx):
                yield from _body_problems(step, base, context)


def _body_problems(step: Step, base: str, context: Context) -> list[ScenarioError]:
    found: list[ScenarioError] = []

    def report(path: str, message: str) -> None:
        found.append(ScenarioError(f"{base}.{path}", message))

    read_body(step.tx, step.body, context.keys, report)
    return found
