"""The releases whose samples are stored here, oldest first."""

from collections.abc import Sequence
from itertools import cycle, product
from pathlib import Path

from tests.cases import sized

STORED = Path(__file__).parent
RULES_VERSIONS = {
    "6f8ddc4": 1,  # 0.1.0
    "f4a4dff": 1,  # 0.2.0
    "8c7a066": 2,  # 0.3.0
    "835668c": 3,  # 0.4.0
    "560c052": 4,  # 0.5.0
    "4401baa": 5,  # 0.6.0
    "54a7b17": 6,  # 0.7.0
    "dfea528": 7,  # 0.8.0
    "e9ebb4c": 7,  # 0.9.0
    "d26e56b": 7,  # 0.10.0
    "c971011": 7,  # 0.11.0
    "54e9525": 8,  # 0.12.0
    "696ca9d": 9,  # 0.13.0
    "a97a702": 9,  # 0.14.0
    "0bd4a0e": 9,  # 0.15.0
    "26b127c": 10,  # 0.16.0
    "0b9e5db": 10,  # 0.17.0
    "4671fc2": 11,  # 0.18.0
    "225bf6b": 12,  # 0.19.0
    "3b53c6d": 13,  # 0.20.0
}
"""The latest version of the ledger's rules in each release, which its deployments use. A key is
the release's commit, and the name of its folder."""
RELEASES = tuple(RULES_VERSIONS)


def releases_with(pattern: str) -> list[str]:
    """The releases that have a sample matching the glob ``pattern``."""
    return [release for release in RELEASES if any((STORED / release).glob(pattern))]


def releases_with_deployment(sample: str) -> list[str]:
    """The releases whose deployment ``sample`` is operated.

    Releases 0.8.0 to 0.10.0 have the ledger rules and the file formats of 0.11.0, so they are
    added only at full size.
    """
    releases = releases_with(f"deployment-{sample}.tar.xz")
    alike = ("dfea528", "e9ebb4c", "d26e56b")
    return sized([release for release in releases if release not in alike], releases)


def in_turn[T](releases: Sequence[str], cases: Sequence[T]) -> list[tuple[str, T]]:
    """Pairs each release with the next of ``cases``, or at full size with all of them."""
    return sized(list(zip(releases, cycle(cases))), list(product(releases, cases)))
