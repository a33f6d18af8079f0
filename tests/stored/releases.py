"""The releases whose samples are stored here, oldest first."""

from pathlib import Path

from tests.cases import sized

STORED = Path(__file__).parent
RULES_VERSIONS = {
    "6f8ddc4": 1,
    "f4a4dff": 1,
    "8c7a066": 2,
    "835668c": 3,
    "560c052": 4,
    "4401baa": 5,
    "54a7b17": 6,
    "dfea528": 7,
    "e9ebb4c": 7,
    "d26e56b": 7,
    "c971011": 7,
    "54e9525": 8,
    "696ca9d": 9,
    "a97a702": 9,
}
"""The latest version of the ledger's rules in each release, which its deployments use."""
RELEASES = tuple(RULES_VERSIONS)


def releases_with(pattern: str) -> list[str]:
    """The releases that have a sample matching the glob ``pattern``."""
    return [release for release in RELEASES if any((STORED / release).glob(pattern))]


def releases_with_deployment(sample: str) -> list[str]:
    """The releases whose deployment ``sample`` is operated.

    dfea528, e9ebb4c and d26e56b have the ledger rules and the file formats of c971011, so they are
    added only at full size.
    """
    releases = releases_with(f"deployment-{sample}.tar.xz")
    alike = ("dfea528", "e9ebb4c", "d26e56b")
    return sized([release for release in releases if release not in alike], releases)
