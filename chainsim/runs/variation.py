"""One scenario under several settings: what changes, and up to which value a limit holds.

    points = grid([("workload[0].rate", ("100/s", "200/s"))])
    row = measure(load("quick", points[0]), points[0])

No fault is added. Each run is that of ``chainsim run`` with the same ``--set``.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from decimal import ROUND_HALF_EVEN, Context, Decimal
from itertools import product
from typing import Final, Literal

import msgspec

from chainsim.results.bounds import keeps, rising
from chainsim.results.expectations import SAFETY_KINDS
from chainsim.results.run_result import RunResult
from chainsim.results.summary import FaultLine
from chainsim.runs.build import build
from chainsim.runs.costs import Meter
from scenarios.metrics import METRICS, comparable, shown
from scenarios.schema import Scenario

Point = tuple[str, ...]
"""Overrides, like ``("network.loss=0.05",)``."""

MOST_RUNS: Final = 16
"""What a search runs at most, besides the two ends."""
CLOSE: Final = Decimal("0.02")
"""A search ends when the two values left are this close, relative to the larger."""
_QUANTITY: Final = re.compile(r"([0-9]+(?:\.[0-9]+)?)\s*([^0-9.\s].*)?")
_LIMIT: Final = re.compile(r"\s*(\w+)\s*(<=|>=|<|>|==|!=)\s*(\S.*?)\s*")
Verdict = Literal["holds", "not judged", "unmet", "STALLS", "UNSAFE"]
"""What the checks found, whatever the scenario expects of them; the worst last. ``unmet``: only an
expectation fails."""


class Row(msgspec.Struct, frozen=True, kw_only=True):
    """What one run came to."""

    point: Point
    seed: int
    exit_code: int
    """Of the run: 0 also if it fails as its scenario expects."""
    verdict: Verdict
    metrics: dict[str, int]
    """By the names of ``scenarios.metrics``; times in microseconds, rates per hour."""
    rising: frozenset[str]
    """Those metrics that are waiting times of open requests, and higher in truth."""
    idle: tuple[str, ...]
    """Faults that had no effect, each with the reason."""
    offered_per_hour: int | None
    sent_per_hour: int | None
    final_per_hour: int | None
    bytes_sent: int
    """Clients and observers included."""
    agreement_messages: int
    """Between nodes that keep the ledger: proposals, votes, checkpoints, status, answers."""
    agreement_bytes: int
    """Of those messages."""
    signatures: int
    """Made by nodes that keep the ledger."""
    verifications: int
    """Signatures that those nodes checked."""

    @property
    def works(self) -> bool:
        """Neither safety nor liveness is violated, expected or not."""
        return self.verdict in ("holds", "unmet")


class Limit(msgspec.Struct, frozen=True):
    """A bound on a metric."""

    metric: str
    sign: str
    bound: int

    def __str__(self) -> str:
        return f"{self.metric} {self.sign} {shown(self.metric, self.bound)}"

    def holds(self, row: Row) -> bool:
        """Whether a run works and keeps to it; one without a figure doesn't."""
        value = row.metrics.get(self.metric)
        if value is None or not row.works:
            return False
        return keeps(value, self.sign, self.bound, rising=self.metric in row.rising)


def parse_limit(text: str) -> Limit:
    """``finality_p99 <= 1s``. Raises ``ValueError`` with what is wrong."""
    found = _LIMIT.fullmatch(text)
    if found is None:
        raise ValueError(f'wanted METRIC OPERATOR VALUE, like "finality_p99 <= 1s", got "{text}"')
    name, sign, value = found.groups()
    if name not in METRICS:
        raise ValueError(f'there is no metric "{name}"; docs/guides/scenarios.md lists them')
    bound = comparable(name, int(value) if value.isdecimal() else value)
    if bound is None:
        raise ValueError(f'{name}: wanted {METRICS[name].value}, got "{value}"')
    return Limit(name, sign, bound)


def grid(varied: Sequence[tuple[str, Sequence[str]]]) -> list[Point]:
    """Every combination of values, the last path varying fastest."""
    named = [[f"{path}={value}" for value in values] for path, values in varied]
    return list(product(*named))


def measure(scenario: Scenario, point: Point) -> Row:
    """Runs a scenario that has the settings of ``point`` already."""
    meter = Meter(scenario)
    simulation = build(scenario, meter.recorder, memoise=True)
    result = simulation.run()
    load = result.measures.load
    inner = list(product(meter.work, meter.work))
    row = Row(
        point=point,
        seed=scenario.seed,
        exit_code=int(result.exit_code),
        verdict=_verdict(result),
        metrics=result.metrics,
        rising=rising(result.measures.demand, result.metrics),
        idle=tuple(_idle(result.measures.faults)),
        offered_per_hour=load.offered_per_hour,
        sent_per_hour=load.sent_per_hour,
        final_per_hour=load.final_per_hour,
        bytes_sent=meter.bytes.total(),
        agreement_messages=sum(meter.messages[line] for line in inner),
        agreement_bytes=sum(meter.bytes[line] for line in inner),
        signatures=sum(work.signatures for work in meter.work.values()),
        verifications=sum(work.verifications for work in meter.work.values()),
    )
    simulation.discard()
    return row


def _verdict(result: RunResult) -> Verdict:
    broken = {check.kind for check in result.checks if not check.ok}
    if broken.intersection(SAFETY_KINDS):
        return "UNSAFE"
    if "liveness" in broken:
        return "STALLS"
    if not result.ok:
        return "unmet"
    return "holds" if any(check.judged for check in result.checks) else "not judged"


def _idle(faults: Iterable[FaultLine]) -> Iterator[str]:
    for fault in faults:
        if fault.nothing:
            yield f"{' '.join((fault.kind, *fault.nodes))} ({fault.nothing})"


class Search:
    """Finds the highest value up to which a limit holds, by halving; what holds at a value is
    taken to hold at lower ones.

    >>> search = Search("100/s", "1600/s")
    >>> next(search.open()), search.tell("400/s", True)
    ('400/s', None)
    """

    def __init__(self, low: str, high: str) -> None:
        """Raises ``ValueError`` unless both are numbers of one unit, the lower first."""
        one, other = _QUANTITY.fullmatch(low), _QUANTITY.fullmatch(high)
        if one is None or other is None or one[2] != other[2]:
            raise ValueError(
                f'wanted two numbers of one unit, like "100/s..4000/s", got "{low}..{high}"'
            )
        self._low, self._high = Decimal(one[1]), Decimal(other[1])
        if self._low >= self._high:
            raise ValueError(f'wanted the lower value first, got "{low}..{high}"')
        self._unit = one[2] or ""
        is_share = (low, high) == ("0", "1")
        is_time = self._unit in ("s", "m", "h", "d")
        self._whole = not (is_share or is_time or "." in one[1] + other[1])
        self._runs = 0

    def open(self) -> Iterator[str]:
        """Value after value to try; ``tell`` what came of each before asking for the next."""
        while self._runs < MOST_RUNS and self._high - self._low > CLOSE * self._high:
            middle = self._middle()
            if not self._low < middle < self._high:
                return
            self._runs += 1
            yield f"{middle:f}{self._unit}"

    def tell(self, value: str, holds: bool) -> None:
        """Whether the limit holds at ``value``."""
        number = self.number(value)
        if holds:
            self._low = number
        else:
            self._high = number

    def number(self, value: str) -> Decimal:
        """``value`` without its unit."""
        found = _QUANTITY.fullmatch(value)
        assert found is not None
        return Decimal(found[1])

    @property
    def answer(self) -> tuple[str, str]:
        """The highest value that held, and the lowest one that didn't."""
        return f"{self._low:f}{self._unit}", f"{self._high:f}{self._unit}"

    def _middle(self) -> Decimal:
        """Of values far apart the one as many times larger as smaller; in three digits."""
        far = self._low > 0 and self._high > 4 * self._low
        middle = (self._low * self._high).sqrt() if far else (self._low + self._high) / 2
        middle = Context(prec=3, rounding=ROUND_HALF_EVEN).plus(middle)
        return middle.to_integral_value() if self._whole else middle
