"""The parts from which the rows build their scenarios, as TOML text."""

import datetime
from collections.abc import Callable, Iterable
from typing import Final

Files = dict[str, str]
"""The text of a scenario and of its data files, by file name."""

SCENARIO: Final = "scenario.toml"
THEN: Final = "then.txt"
"""If a row has this file, it holds a command to do on the finished run, such as ``show bank-a``."""
START: Final = datetime.date(2021, 3, 3)
BOND: Final = "PIB-5Y-05MAR2024"
BANKS: Final = '["bank-a/cash", "bank-b/cash"]'
RATE: Final = 50
"""Transactions or script steps in a virtual second."""


def scenario(
    seconds: float, *tables: str, day_s: int = 86_400, genesis: str = "market", validators: int = 4
) -> Files:
    """A scenario whose work takes ``seconds``. It fails if the ledger refuses a
    transaction, so that no row measures refusals by mistake."""
    head = f"""
schema = 1
name = "growth"
duration = "{int(seconds) + 30}s"
validators = {validators}
consensus.signatures = "fast"
calendar = {{ start = {START}, day = "{day_s}s" }}
expect.refusals = "named"
[genesis]
include = "{genesis}"
"""
    return {SCENARIO: head + "".join(tables)}


def table(name: str, **fields: object) -> str:
    """One table of the array ``name``. Strings are quoted, unless they are TOML arrays."""
    lines = (
        f'{key.rstrip("_")} = "{value}"\n'
        if isinstance(value, str) and not value.startswith("[")
        else f"{key} = {str(value).lower() if isinstance(value, bool) else value}\n"
        for key, value in fields.items()
    )
    return f"[[{name}]]\n{''.join(lines)}"


def workload(kind: str, **fields: object) -> str:
    return table("workload", kind=kind, **fields)


def ms(seconds: float) -> str:
    return f"{round(seconds * 1000)}ms"


def steady(kind: str, count: int, rate: int = RATE, **fields: object) -> str:
    """A workload that sends ``count`` transactions or trades, from the first second on."""
    return workload(kind, rate=f"{rate}/s", stop=ms(1 + count / rate), **fields)


def step(sender: str, tx: str, body: str, more: str = "") -> str:
    """A script step without its time; ``more`` has further fields, each with a final comma."""
    return f'from = "{sender}", tx = "{tx}", {more} body = {{ {body} }}'


def script(
    steps: Iterable[str], start_s: float = 1, rate: float = RATE, wait: str = "false"
) -> str:
    """Steps at a steady rate; by default they have no order, so that they fill the blocks."""
    lines = (
        f'{{ at = "{ms(start_s + n / rate)}", wait = {wait}, {it} }},\n'
        for n, it in enumerate(steps)
    )
    return workload("script", steps=f"[\n{''.join(lines)}]")


def dealers(count: int, cash: str = "100000000.00") -> str:
    """The dealers ``d0``, ``d1`` and so on, each with the account ``ID/cash``."""
    return "".join(
        table("genesis.parties", id=f"d{n}", role="dealer")
        + table("genesis.accounts", id=f"d{n}/cash", owner=f"d{n}", balance=[f"{cash} PKR"])
        for n in range(count)
    )


def crowd(count: int, *balance: str, investors: bool = False) -> str:
    """The accounts ``crowd/00001`` and so on, of one investor or of one investor each."""
    owner = {"investors": True} if investors else {"owner": "client-3"}
    fields = {"id": "crowd", "custodian": "bank-a", "count": count, "balance": list(balance)}
    return table("genesis.crowds", **fields, **owner)


def metal(id_: str) -> str:
    """A token of a commodity of its own, which only an ``issue`` creates."""
    terms = {"instrument": "commodity", "metal": id_.lower(), "unit": "tonne", "price": "9 PKR"}
    return table("genesis.series", id=id_, issuer_account="mof/cash", **terms)


def verb_scenario(seconds: float, steps: Iterable[str], *tables: str) -> Files:
    """A scenario with these ``workload.steps`` as verbs, under the schema that brought them."""
    files = scenario(seconds, *tables, workload("verbs"), *steps)
    return {SCENARIO: files[SCENARIO].replace("schema = 1", "schema = 6", 1)}


def bond(id_: str, issued: str = "2019-03-05", matures: str = "2029-03-05") -> str:
    return table(
        "genesis.series",
        id=id_,
        instrument="pib",
        issue_date=datetime.date.fromisoformat(issued),
        maturity_date=datetime.date.fromisoformat(matures),
        coupon=8,
        denomination="100.00 PKR",
        issuer_account="mof/cash",
        pkr_per_usd=157.1,
    )


PAYMENT: Final = 'source = "bank-a/cash", target = "bank-b/cash", amount = "1.00 PKR"'
BY_SBP: Final = 'cosigners = ["sbp"],'
LONG_GENESIS: Final = (
    "".join(table("genesis.parties", id=it, role=it) for it in ("mof", "sbp", "vault"))
    + table("genesis.accounts", id="mof/cash", owner="mof", balance=["1000000.00 PKR"])
    + dealers(1)
)
"""A genesis for long runs: unlike the shipped ones, its calendar covers all years."""
OPEN_DAY: Final = workload("days", count=1, pkr_per_usd=157.1)
"""The workload that opens a single business day."""


def scripted(steps: list[str], *tables: str) -> Files:
    """The steps on one business day, beside transfers that fill a block every 100 ms."""
    count = len(steps)
    traffic = workload(
        "transfers", rate="10/s", start="2s", stop=ms(2 + count / RATE), between=BANKS
    )
    return scenario(count / RATE, *tables, OPEN_DAY, script(steps, start_s=2), traffic)


def logged(n: int, header: str, row: Callable[[int], str], *tables: str) -> Files:
    """A log of ``n`` rows in the first half of the first day, of two."""
    day_s = 8 + n // 10
    first = datetime.datetime.combine(START, datetime.time(3))
    rows = (f"{first + datetime.timedelta(seconds=i * 43_200 // n)},{row(i)}\n" for i in range(n))
    plan = workload("days", count=2) + workload("log", rows="log.csv")
    files = scenario(2 * day_s, *tables, plan, day_s=day_s)
    return files | {"log.csv": f"Time,{header}\n{''.join(rows)}"}
