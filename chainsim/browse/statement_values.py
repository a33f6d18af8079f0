"""The values of an account's statement. Like ``values``, they are a contract of ``--json``."""

from __future__ import annotations

from decimal import Decimal

import msgspec


class Amount(msgspec.Struct, frozen=True):
    """An exact amount of an asset, in minor units and in major ones."""

    minor: int
    major: Decimal
    asset: str


class StatementLine(msgspec.Struct, frozen=True):
    """The effect of one receipt on a balance. Reserving or freezing changes only ``partitions``."""

    height: int
    time_us: int
    transaction: str
    line: str
    change: Amount
    balance: Amount
    partitions: dict[str, Amount]
    """The change of each partition."""


class Statement(msgspec.Struct, frozen=True):
    """The history of one asset in one account."""

    account: str
    asset: str
    opening: Amount
    lines: tuple[StatementLine, ...]
    closing: Amount
    partitions: dict[str, Amount]
    """The parts of the closing balance."""
