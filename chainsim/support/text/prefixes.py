"""Finds the beginning that several texts share."""

from collections.abc import Iterable
from itertools import takewhile


def common_prefix(texts: Iterable[str]) -> str:
    """The longest text with which all ``texts`` begin; empty if there are none."""
    columns = zip(*texts, strict=False)
    return "".join(column[0] for column in takewhile(lambda column: len(set(column)) == 1, columns))
