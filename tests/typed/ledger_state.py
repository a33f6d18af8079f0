"""The type checker rejects wrong reads and writes of the ledger's state.

Each ``type: ignore`` marks a mistake. If mypy ever accepts that line, it reports the comment as
unused, and ``make lint`` fails.
"""

from datetime import date
from typing import assert_type

from nodes.ledger.context import BlockScope, ProbeContext, TxContext
from nodes.ledger.execution import Ledger
from nodes.ledger.store.kinds import BACKS, BALANCE, DAY, FX, PARTY, PRICE, Entries
from nodes.ledger.values.records import Balance, Day, FxFix, Party


def reads_have_the_declared_type(ctx: TxContext, block: BlockScope, probe: ProbeContext) -> None:
    assert_type(ctx.get((BACKS, "motorway")), str | None)
    assert_type(ctx.get((FX, "EUR", "2021-03-03")), FxFix | None)
    assert_type(ctx.existing((BALANCE, "ali/main", "PKR")), Balance)
    assert_type(block.get(DAY), Day | None)
    assert_type(probe.get((PARTY, "ali")), Party | None)


def wrong_keys_are_rejected(ctx: TxContext) -> None:
    ctx.get(("backs", "motorway"))  # type: ignore[arg-type]
    ctx.get((BALANCE, "ali/main"))  # type: ignore[misc]
    ctx.get((BACKS, "motorway", "sukuk"))  # type: ignore[misc]
    ctx.get((BACKS, 1))  # type: ignore[misc]
    ctx.get((PRICE,))  # type: ignore[misc]
    ctx.get((FX, date.min))  # type: ignore[misc]
    ctx.put((BALANCE, "ali/main"), None)  # type: ignore[misc]


def wrong_values_are_rejected(ctx: TxContext, block: BlockScope) -> Party:
    ctx.put((BACKS, "motorway"), 1)  # type: ignore[misc]
    ctx.put(DAY, date.min)  # type: ignore[misc]
    block.changes[DAY] = date.min  # type: ignore[misc]
    ctx.put((PARTY, "ali"), ctx.existing((BALANCE, "ali/main", "PKR")))  # type: ignore[misc]
    return ctx.get((PARTY, "ali"))  # type: ignore[return-value]


def readers_outside_a_transaction_are_checked(ledger: Ledger, entries: Entries) -> None:
    assert_type(ledger.get(PARTY, "ali"), Party | None)
    assert_type(ledger.values(PARTY), list[Party])
    assert_type(entries[DAY], Day)
    ledger.get(BALANCE, "ali/main")  # type: ignore[misc]
    entries[BACKS, "motorway"] = 1  # type: ignore[misc]
