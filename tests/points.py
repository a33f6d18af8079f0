"""Builds the typed points of studies from texts, which are easier to read in a test."""

from chainsim.studies.planning.variation import Point
from scenarios.syntax.overrides import parse_setting

WITH_BASELINE = "expect.beside=undisturbed"
"""The setting that compares a run with the same run without faults."""


def point_of(*texts: str) -> Point:
    return tuple(map(parse_setting, texts))
