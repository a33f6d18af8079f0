"""Table rows about the evidence that Byzantine behaviours leave."""

from collections.abc import Iterator

from tests.simulation.attacks.byzantine_cases import PROVEN


def proven() -> Iterator[tuple[str, str]]:
    """Yields each behaviour that leaves evidence, with the kind of evidence."""
    for name, (_, _, kind) in sorted(PROVEN.items()):
        yield f"`{name}`", f"`{kind}`"
