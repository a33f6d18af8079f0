"""Sorts the varied settings of a run by their role in a stress test."""

from __future__ import annotations

import re
from typing import Final, NamedTuple

from chainsim.planning.variation import Point
from chainsim.stress_testing.outages.ranges import START_PATH, TARGET_PATH
from scenarios.syntax.overrides import parse_value

DAY_PATH: Final = re.compile(r"seed|duration|calendar\.start|workload\[[0-9]+\]\.rows(\.file)?")
"""The settings that choose another sample of the market's business. They are no remedies."""


class Roles(NamedTuple):
    """The overrides of one combination; each role may have none."""

    target: Point
    start: Point
    day: Point
    remedy: Point


def path_of(setting: str) -> str:
    """The path of a ``PATH=VALUE``."""
    return setting.partition("=")[0]


def roles_of(point: Point) -> Roles:
    """Sort the overrides of a combination by their paths."""

    def matching(pattern: re.Pattern[str]) -> Point:
        return tuple(setting for setting in point if pattern.fullmatch(path_of(setting)))

    target, start, day = map(matching, (TARGET_PATH, START_PATH, DAY_PATH))
    remedy = tuple(setting for setting in point if setting not in target + start + day)
    return Roles(target, start, day, remedy)


def selectors_of(point: Point) -> list[str]:
    """The varied targets of a combination, such as ``city:nairobi``."""
    selectors: list[str] = []
    for setting in roles_of(point).target:
        value = parse_value(setting.partition("=")[2])
        selectors += map(str, value) if isinstance(value, list) else [str(value)]
    return selectors


def is_city(point: Point) -> bool:
    """Whether a combination takes down a whole city."""
    return any(selector.startswith("city:") for selector in selectors_of(point))
