"""Flows of calls for the examples. Each gets a seeded ``random.Random``."""

from collections.abc import Iterator
from decimal import Decimal
from typing import Any

TRADERS = ("bank-a", "bank-b", "gulf-fund", "asia-fund")


def random_orders(random: Any) -> Iterator[tuple[str, str]]:
    """Orders around par. Now and then a trader cancels its latest, which may have traded."""
    while True:
        trader, side = random.choice(TRADERS), random.choice(["buy", "sell"])
        face = 100_000 * random.randint(1, 20)
        price = Decimal(random.randint(9_950, 10_050)) / 100
        yield trader, f"book.{side}(face='{face} USD BOND', price={price})"
        if random.random() < 0.2:
            yield trader, "book.cancel()"
