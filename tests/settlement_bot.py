"""A market, and one function that must pass in simulation and on real nodes."""

from collections.abc import Awaitable, Callable
from typing import Any

import trio

MARKET = """
schema = 6
name = "market"
validators = 4
duration = "120s"
[genesis]
include = "none"
currencies = ["USD"]
parties = [
  { id = "cb", role = "central-bank" },
  { id = "alice", role = "bank", balance = ["1000.00 USD"] },
  { id = "bob", role = "bank", balance = ["500.00 USD"] },
]
"""


async def settle_invoices(payer: Any, payee: Any, disturb: Callable[[], Awaitable[object]]) -> None:
    """Pays three invoices with impatient retries, after ``disturb`` has killed the leader."""

    async def settle(invoice: str) -> None:
        with trio.move_on_after(0.05):
            await payer.pay("10 USD", to=payee.id, reference=invoice)
        assert (await payer.pay("10 USD", to=payee.id, reference=invoice)).ok

    async def cash() -> list[int]:
        return [(await party.balance()).free("USD") for party in (payer, payee)]

    before = await cash()
    first = await payer.pay("1 USD", to=payee.id, reference="deposit")
    await disturb()
    async with trio.open_nursery() as nursery:
        for number in range(3):
            nursery.start_soon(settle, f"invoice-{number}")

    again = await payer.pay("1 USD", to=payee.id, reference="deposit")
    assert (again.ok, again.repeated, again.height) == (True, True, first.height)
    other = await payer.pay("2 USD", to=payee.id, reference="deposit")
    assert (other.code, other.first.body) == ("E_DUP", first.body)
    assert (await payer.pay("9000 USD", to=payee.id)).code == "E_FREE_BAL"
    assert (await payer.receipt("invoice-1")).receipt.ok
    assert await cash() == [before[0] - 31_00, before[1] + 31_00]
