"""Gives the advice in errors about a scenario: for a key in the wrong table, or a value of the
wrong shape.

Each ``for_`` function returns the end of an error message, beginning with "; ", or else "".
"""

import re
from collections.abc import Collection, Iterator, Mapping
from decimal import Decimal
from typing import Any, Final, get_args

from msgspec import inspect

from nodes.ledger.conventions.terms import Frequency
from scenarios.errors import join, quoted, typo_hint
from scenarios.tables.table import REGULATORS, means_regulator

Homes = Mapping[str, list[str]]
"""Field name -> the paths of the tables that have such a field; "" is the top level."""
_SYNONYMS: Final = {
    "crash": ("kill", "stop", "outage", "down", "amnesia"),
    "restart": ("reboot",),
    "partition": ("split",),
    "isolate": ("disconnect", "offline"),
    "link": ("lag", "delay", "jitter", "packet-loss", "network"),
    "log": ("csv", "xlsx", "excel", "file"),
    "transfers": ("payments",),
    "prices": ("fix", "fixings", "rates", "yields", "series"),
}
"""Other words for some kinds of faults and workloads."""

_USUAL_UNITS: Final = {
    "latency": "ms",
    **dict.fromkeys(("issue", "pay", "sell", "redeem", "for"), " USD"),
}
"""The unit of an example, for fields whose text is parsed only after the conversion."""
_GUESSED_KEYS: Final = {
    "expect": ("expect_code", 'to expect a refusal, give its code, like expect_code = "{code}"'),
    "args": ("call", "write the arguments into the call, like \"fee.send(amount='5 USD')\""),
    "rate": ("workload", "a rate belongs to an entry of workload"),
}
"""Keys that newcomers guess, each with the field that is meant and the advice if a table has it."""
EXPECTED_BALANCE: Final = (
    "to expect a balance at the end, write the three lines [[expect.balance]], "
    'account = "alice" and amount = "100 USD"'
)
_BALANCE: Final = re.compile(r"[Bb]alance|holdings|[0-9] (oz )?[A-Z]{3}")
"""Matches a word for a balance, or an amount."""

QUOTE_FIELDS: Final = frozenset(
    ("fix", "price", "yield", "per_usd", "pkr_per_usd", "rate_changes", "instrument")
)
"""The fields of the tables in which users look for a way to name a file of prices or rates."""
FOR_FILE_OF_PRICES: Final = (
    "; to replay a file of prices, yields or rates, add a workload like "
    '{ kind = "prices", series = "GOLD", file = "gold.csv" }'
)


def names_price_file(key: str, value: Any) -> bool:
    """Whether a field for a price or a rate has a file's name, or a table with one."""
    if key not in QUOTE_FIELDS:
        return False
    if isinstance(value, dict):
        return "file" in value
    return isinstance(value, str) and value.lower().endswith(
        (".csv", ".tsv", ".txt", ".xlsx", ".xls")
    )


def tables_by_field(root: inspect.StructType) -> Homes:
    """Map each field name to the tables that have it, the outermost first. Arrays are left out."""
    homes: dict[str, list[str]] = {}
    tables = [("", root)]
    for path, table in tables:
        for field in table.fields:
            homes.setdefault(field.encode_name, []).append(path)
            members = getattr(field.type, "types", [field.type])
            inner = (member for member in members if isinstance(member, inspect.StructType))
            tables += [(join(path, field.encode_name), member) for member in inner]
    return homes


def for_unknown_keys(
    unknown: Mapping[str, Any], known: Collection[str], homes: Homes
) -> Iterator[tuple[str, str]]:
    """Yield each ``unknown`` key of one table with its advice: the table in which it belongs, and
    its right spelling or the ``known`` fields. These may be many, so they are listed only once."""
    listing = f"; known: {', '.join(sorted(known))}"
    for key, value in unknown.items():
        if key not in homes and isinstance(value, dict) and len(value.keys() & known) > 1:
            yield key, "; remove this header, and write its keys one level up"
            continue
        meant, advice = _GUESSED_KEYS.get(key, ("", ""))
        if meant in known:
            usual_refusal = "E_CONTRACT" if "call" in known else "E_FREE_BAL"
            yield key, f"; {advice.format(code=usual_refusal)}"
            continue
        hint = typo_hint(key, known)
        if not hint:
            hint = listing
            listing = ""
        yield key, _home_of(key, homes) + hint


def _home_of(key: str, homes: Homes) -> str:
    """Advice that names the tables which have the field ``key``, if any do."""
    if key not in homes:
        return ""
    if "" in homes[key]:
        return f"; for the top-level {key}, move the line above the first [header]"
    return f"; {key} is a field of {' and '.join(f'[{home}]' for home in homes[key])}"


def for_kind(word: str, family: Mapping[str, type]) -> str:
    """Advice on an unknown ``kind``: the kind in ``family`` of which ``word`` is a synonym, or the
    few kinds that have a field of that name."""
    word = word.lower()
    for kind in family:
        if word in _SYNONYMS.get(kind, ()):
            return f"; the kind for that is {quoted(kind)}."
    kinds = []
    for kind, table in family.items():
        if word in getattr(table, "__struct_encode_fields__", ()):
            kinds.append(kind)
    if 1 <= len(kinds) <= 3:
        return f"; it is a field of {' and '.join(map(quoted, kinds))}."
    return ""


def for_array(item: inspect.Type, value: Any, path: str) -> str:
    """Say how to write ``value`` as an array of ``item``."""
    if not isinstance(item, inspect.StructType):
        return "" if isinstance(value, dict) else f"; put it in brackets: [{quoted(value)}]"
    advice = f"; start each entry with [[{header(path)}]], in double brackets"
    required = [field.encode_name for field in item.fields if field.required]
    keys = f", and give it {', '.join(required)}" if required else ""
    return for_balance(path, value) or advice + keys


def for_balance(path: str, value: Any) -> str:
    """Say how to expect a balance, if a wrong ``value`` at ``path`` seems to be meant as one."""
    keys = header(path).split(".")
    is_known_array = keys[0] == "expect" and keys[1:2] in (["metric"], ["receipts"])
    if "expect" not in keys or is_known_array or not _BALANCE.search(f"{path} {value}"):
        return ""
    return f"; {EXPECTED_BALANCE}"


def for_changing_rate(path: str, value: Any) -> str:
    """Say how to write a workload's rate that is meant to change."""
    if header(path) != "workload.rate" or not is_ramp(str(value)):
        return ""
    stages = '{ for = "10s", rate = "100/s" }, { for = "10s", rate = "600/s" }'
    return f"; for a load that changes, replace rate and stop with stages = [{stages}]"


def is_ramp(rate: str) -> bool:
    """Whether an invalid rate seems to be meant as one that changes, such as "100 to 600"."""
    return bool(re.search(r"(?i)ramp|[0-9](/[a-z]+)?\s*(\.\.|->?|to|:|\s)\s*[0-9]", rate))


def for_table(fields: Collection[str], value: Any, path: str) -> str:
    """Say how to write ``value`` as a table with ``fields``."""
    if advice := for_balance(path, value):
        return advice
    if isinstance(value, list) and not path.endswith("]"):
        return f"; write [{header(path)}], in single brackets"
    if isinstance(value, str) and header(path) == "genesis.parties":
        table = f'{{ id = {quoted(value)}, role = "bank" }}'
        return f"; write {table}, or list investors by name in the top-level parties instead"
    return f"; write {{ key = value }} with the keys {', '.join(fields)}" if fields else ""


def for_string(value: Any) -> str:
    """Say how to write ``value`` as a string."""
    if isinstance(value, list):
        return "; give one value, without brackets"
    # A field of text is no switch, so "true" would be as wrong as true.
    return "" if isinstance(value, dict | bool) else f'; put it in quotes: "{quoted(value)}"'


def for_bare_value(path: str, value: Any) -> str:
    """Say what to write for a number or boolean, in a field for which quotes would not do."""
    key = path.rpartition(".")[2]
    if key == "corrupt" and type(value) in (bool, int, Decimal):
        return '; name the field of the message to corrupt, like "signature"'
    unit = _USUAL_UNITS.get(key)
    if unit is None or type(value) not in (int, Decimal):
        return ""
    return f'; write it with its unit, like "{quoted(value)}{unit}"'


def for_choice(choices: Collection[Any], value: Any) -> str:
    """Advice on a value that is none of the ``choices``, usually the one that was misspelt. Coupon
    frequencies and the roles of regulators have advice of their own."""
    if set(choices) == set(get_args(Frequency)):
        return (
            "; give the number of coupons in a year. Periods of a number of days, such as 182, "
            "are not supported"
        )
    if "licensor" in choices and means_regulator(value):
        return f"; {REGULATORS}"
    return typo_hint(value, map(str, choices)) if isinstance(value, str) else ""


def number_or_bool_in(value: Any) -> bool | int | Decimal | None:
    """The number or boolean that a string would be without its quotes, if any."""
    if not isinstance(value, str):
        return None
    if match := re.fullmatch(r"-?[0-9]{1,30}(\.[0-9]{1,30})?", value):
        return Decimal(value) if match[1] else int(value)
    return {"true": True, "false": False}.get(value)


def header(path: str) -> str:
    """The name in the TOML header of the table at ``path``, which has no indexes."""
    return re.sub(r"\[[0-9]+\]", "", path)


def for_size(value: object) -> str:
    """Advice for a size with a unit, such as "1MiB", where a number of bytes is expected."""
    size = re.fullmatch(r"(\d{1,9}(?:\.\d{1,9})?) ?([km]?)(i?)b", str(value).lower())
    if not size:
        return ""
    base = 1024 if size[3] else 1000
    factor = {"": 1, "k": base, "m": base * base}[size[2]]
    return f"; write {int(Decimal(size[1]) * factor)}, the number of bytes"
