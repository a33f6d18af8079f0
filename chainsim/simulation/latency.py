"""Latency models: how long a message takes one way.

A seed must give the same latencies on every machine, but log, exp and cos differ between C
libraries. So a random number is an index into a table of quantiles. Those of the standard
exponential and normal are stored as integers (``scenarios/data/quantiles.csv``); the log-normal is
computed with ``decimal``, whose ``ln`` and ``exp`` are specified to the last digit. ``delay_us``
converts a quantile to a link's latency.
"""

import csv
from collections.abc import Collection
from decimal import ROUND_HALF_EVEN, Decimal
from functools import cache
from importlib import resources
from typing import Final

import msgspec

from consensus.support.decimals import decimal_context
from scenarios import schema
from scenarios.places import cities
from scenarios.places.cities import CityMatrix

QUANTILE_BITS: Final = 12
QUANTILES: Final = 1 << QUANTILE_BITS
"""The number of rows in a quantile table; row k is the quantile at (k + 1/2) / QUANTILES."""
INDEX_MASK: Final = QUANTILES - 1
SCALE_BITS: Final = 20
SCALE: Final = 1 << SCALE_BITS
"""The value 1 in the fixed-point format of the quantile tables."""

_CONTEXT: Final = decimal_context(34)
_Z99: Final = Decimal("2.326347874040841100885606163346912")
"""The 99th percentile of the standard normal."""

Table = tuple[int, ...]


def delay_us(base_us: int, spread_us: int, quantile: int) -> int:
    """The latency in microseconds for a link's base and spread and one fixed-point quantile."""
    return base_us + (spread_us * quantile >> SCALE_BITS)


class LinkLatency(msgspec.Struct, frozen=True):
    """One-way latency between two nodes."""

    base_us: int
    spread_us: int
    table: Table
    """Quantiles in ascending order."""

    def delay_us(self, word: int) -> int:
        """The latency selected by the low 12 bits of a random word."""
        return self.base_us + (self.spread_us * self.table[word & INDEX_MASK] >> SCALE_BITS)


class LatencyModel(msgspec.Struct, frozen=True):
    """The latency distribution of a network's links; built by ``model_of``.

    ``delays_us`` is the quantile table that all links share (one row if constant). If latency
    depends on the cities, there is a ``matrix`` instead.
    """

    delays_us: Table = ()
    matrix: CityMatrix | None = None

    def knows(self, city: str) -> bool:
        """Whether a node may be in ``city``. Without a matrix any city will do."""
        return self.matrix is None or city in self.matrix.cities

    @property
    def spreads(self) -> bool:
        """Whether latency varies between messages even without jitter."""
        return len(self.delays_us) > 1

    def between(self, source: str, target: str, jitter_ppm: int = 0) -> LinkLatency:
        """The latency between two cities. A fixed latency gets jitter: ``jitter_ppm`` of it times
        an exponential random number. A distribution is used as it is."""
        if self.spreads:
            return LinkLatency(0, SCALE, self.delays_us)
        if self.matrix is not None:
            base_us = self.matrix.one_way_us(source, target)
        else:
            base_us = self.delays_us[0]
        return fixed_latency(base_us, jitter_ppm)

    def longest_us(self, places: Collection[str], jitter_ppm: int) -> int:
        """The 99.9th percentile of latency on the slowest link between ``places``."""
        if not places:
            return 0
        links = [self.between(a, b, jitter_ppm) for a in places for b in places]
        return max(link.delay_us(QUANTILES * 999 // 1000) for link in links)


def fixed_latency(base_us: int, jitter_ppm: int) -> LinkLatency:
    """A fixed latency plus exponential jitter with a mean of ``jitter_ppm`` of it."""
    return LinkLatency(base_us, base_us * jitter_ppm // 1_000_000, exponential_quantiles())


def model_of(setting: str | schema.Latency) -> LatencyModel:
    """The model that a scenario's ``network.latency`` describes. A name selects the round trips of
    ``scenarios/data/latency-NAME.csv``; ``KeyError`` if there is no such matrix."""
    match setting:
        case str():
            return LatencyModel(matrix=cities.city_matrix(setting))
        case schema.MatrixLatency():
            return LatencyModel(matrix=cities.own_matrix(setting)[0])
    return LatencyModel(_delays_us(setting))


@cache
def _delays_us(distribution: schema.Latency) -> Table:
    match distribution:
        case schema.ConstantLatency(value=value):
            return (value,)
        case schema.UniformLatency(low=low, high=high):
            steps = range(1, 2 * QUANTILES, 2)
            return tuple(low + (high - low) * step // (2 * QUANTILES) for step in steps)
        case schema.NormalLatency(mean=mean, deviation=deviation):
            return tuple(max(0, delay_us(mean, deviation, z)) for z in normal_quantiles())
        case schema.ExponentialLatency(mean=mean, floor=floor):
            return tuple(delay_us(floor, mean, e) for e in exponential_quantiles())
    assert isinstance(distribution, schema.LognormalLatency)
    return _lognormal_us(distribution.median, distribution.p99)


def _lognormal_us(median_us: int, p99_us: int) -> Table:
    """Log-normal with this median and 99th percentile; both above zero, p99 the larger."""
    ratio = _CONTEXT.divide(Decimal(p99_us), Decimal(median_us))
    sigma = _CONTEXT.divide(_CONTEXT.ln(ratio), _Z99)

    def quantile_us(z: int) -> int:
        exponent = _CONTEXT.multiply(sigma, _CONTEXT.divide(Decimal(z), Decimal(SCALE)))
        exact = _CONTEXT.multiply(Decimal(median_us), _CONTEXT.exp(exponent))
        return int(exact.to_integral_value(ROUND_HALF_EVEN))

    return tuple(quantile_us(z) for z in normal_quantiles())


@cache
def _quantile_tables() -> dict[str, Table]:
    file = resources.files("scenarios").joinpath("data", "quantiles.csv")
    rows = list(csv.reader(file.read_text(encoding="utf-8").splitlines()))
    return {
        name: tuple(int(row[column]) for row in rows[1:]) for column, name in enumerate(rows[0])
    }


def exponential_quantiles() -> Table:
    """Quantiles of the exponential distribution with mean 1, in fixed point (1 is 2^20)."""
    return _quantile_tables()["exponential"]


def normal_quantiles() -> Table:
    """Quantiles of the standard normal distribution, in fixed point (1 is 2^20)."""
    return _quantile_tables()["normal"]
