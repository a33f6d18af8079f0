"""Turns what an operator gives to ``chainsim submit`` into encoded transactions.

An *order* is one unsigned transaction. It has a type, a *body* of fields in TOML or JSON, and
optionally a *reference* (an idempotency key). A TRANSFER might have this body::

    source = "a/cash", target = "b/cash", amount = "10.00 PKR"

The ledger counts in *minor units*, such as cents, and in microseconds since the deployment, so
amounts and times are converted.
"""

import base64
import datetime
import json
import re
import tomllib
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import suppress
from decimal import Decimal
from functools import cache, partial
from pathlib import Path
from typing import Any, Final, NamedTuple

import msgspec
from msgspec import inspect

from chainsim.processes.deployed.folder import Folder, Unusable
from chainsim.processes.deployed.intents import Intent, Intents, Order
from chainsim.processes.deployed.order_amounts import with_plain_amounts
from chainsim.processes.deployed.order_settings import read_settings
from chainsim.support import wall_clock
from chainsim.support.text.amounts import token_decimals
from consensus.crypto import Signer, is_weak_key
from consensus.encoding import digest_of
from consensus.limits import MAX_OPERATION_BYTES
from consensus.types import Committee
from nodes.ledger.genesis import Genesis
from nodes.ledger.governance.weak_keys import WEAK_KEY
from nodes.ledger.rules import RuleSet
from nodes.ledger.transactions import BODIES, SettingsUpdate, Transaction
from nodes.ledger.values.records import CENTRAL_BANK, UNKNOWN_COUNTRY
from nodes.ledger.versions import RULES_V1
from scenarios.schema import Scenario
from scenarios.support.keys import Keys
from scenarios.support.unicode_files import read_unicode
from scenarios.syntax.minor_units import LATER_CODES, from_minor
from scenarios.syntax.united_kingdom import rewrite_uk
from scenarios.values.money import (
    NO_DECIMALS,
    Decimals,
    tokens_in_minor_units,
)
from scenarios.values.units import UnitError, parse_duration
from scenarios.workload.bodies import convert_amounts, convert_fields, read_body, stated_units

MAX_ORDERS: Final = 50_000
"""Limit on the transactions of one call; they must fit into the client's queue."""
MAX_REFERENCE: Final = 128
"""The maximum length of a reference, in characters."""
_REFERENCE_BYTES: Final = 4 * MAX_REFERENCE + 16
"""The space kept for a reference: up to four bytes per character, plus the field's encoding."""
_RELATIVE: Final = re.compile(r"(?:now\s*)?\+\s*(.+)|in\s+(.+)|now")
_TIMES: Final = 'a time from now like "+20s", or one with its zone like "2026-01-05T14:00:00+05:00"'


class ChainNow(NamedTuple):
    """The facts of a deployed or simulated chain that are needed to read an order."""

    genesis: Genesis
    now_us: int
    began_us: int | None = None
    """The chain's time 0, in microseconds since 1970; None for a simulation."""
    earlier_use: Callable[[str], Intent | None] = lambda _reference: None
    """Finds the transaction that the party has already signed under a reference."""
    consensus: Callable[[], tuple[Scenario, Committee]] | None = None
    """Returns the scenario with which the chain began, and its newest committee. Only a
    SETTINGS_UPDATE needs them."""


def _chain_now(folder: Folder | ChainNow) -> ChainNow:
    if isinstance(folder, ChainNow):
        return folder
    intents = cache(partial(Intents, folder.path))  # the file is long, and seldom needed
    now_us = wall_clock.calendar_us() - folder.began_us
    return ChainNow(
        folder.spec.genesis,
        now_us,
        folder.began_us,
        lambda name: intents().holder(name),
        lambda: (folder.scenario, folder.committee),
    )


def _home_country(genesis: Genesis) -> str:
    """The country of a market's central bank."""
    countries = (party.country for party in genesis.parties if party.role == CENTRAL_BANK)
    return next(countries, UNKNOWN_COUNTRY)


class _NoKeys(Keys):
    """A key source that always fails. If a body omits a public key, a simulation derives one from
    its seed, but a real operator must supply it."""

    def _signer(self, use: str, id_: str) -> Signer:
        raise Unusable(f"--body: public_key is missing; give that of {id_} in hexadecimal")


def operation_of(
    type_name: str, body: str, rules_version: int = RULES_V1, decimals: Decimals = NO_DECIMALS
) -> bytes:
    """Encodes a transaction from its type and a TOML or JSON body. Raises ``Unusable``.

    ``rules_version`` and ``decimals`` are those of the chain's genesis. Times count from the
    deployment; ``order_of`` also takes timestamps and relative times.
    """
    return _encode(type_name.upper(), _parse_body(body), rules_version, decimals, None, [])


def order_of(folder: Folder | ChainNow, type_name: str, body: Any, reference: Any = None) -> Order:
    """Builds an order from a body in text or as a dict. Raises ``Unusable``."""
    chain = _chain_now(folder)
    if reference is not None and not (
        isinstance(reference, str)
        and 0 < len(reference) <= MAX_REFERENCE
        and reference.isprintable()
    ):
        raise Unusable(f"reference: expected a text of 1 to {MAX_REFERENCE} printable characters")
    if not isinstance(body, str):
        try:
            body = msgspec.json.Encoder(decimal_format="number").encode(body).decode()
        except (TypeError, ValueError) as error:
            raise Unusable(f"body: {error}") from None
    type_name, fields = type_name.upper(), _parse_body(body)
    written = digest_of("order", type_name, json.dumps(fields, sort_keys=True, default=str))
    if type_name == "SETTINGS_UPDATE":
        assert chain.consensus is not None, "every client knows its chain's consensus"
        settings, doubts = read_settings(fields, *chain.consensus())
        operation = Transaction(SettingsUpdate(settings=settings)).encode()
        return Order(operation, reference or "", written, tuple(doubts))
    warnings: list[str] = []
    relative = tuple(
        f"{key.removesuffix('_us')}_us"
        for key, value in fields.items()
        if isinstance(value, str) and _RELATIVE.fullmatch(value.strip())
    )
    genesis = chain.genesis
    try:
        fields = with_plain_amounts(genesis, type_name, fields, warnings)
    except UnitError as error:
        # An earlier release may have signed this very order. Repeating it is the way to get its
        # result, and sends nothing but the transaction that was signed then.
        signed = chain.earlier_use(reference) if reference else None
        if signed is None or signed.written != written:
            raise Unusable(str(error)) from None
        return Order(signed.operation, signed.reference, written, (), relative)
    if type_name == "PRICE_FIX" and not (reference and chain.earlier_use(reference)):
        _refuse_misnamed_metal(genesis, str(fields.get("metal")))
    if type_name == "PARTY_REGISTER":  # The ledger's own default is Pakistan in every market.
        fields = {"country": _home_country(genesis), **fields}
    tokens = token_decimals(genesis)
    operation = _encode(type_name, fields, genesis.rules_version, tokens, chain, warnings)
    if reference and len(operation) > MAX_OPERATION_BYTES - _REFERENCE_BYTES:
        size = f"{len(operation):,} bytes (at most {MAX_OPERATION_BYTES - _REFERENCE_BYTES:,})"
        raise Unusable(f"--body is too large to add a reference: it has {size}")
    return Order(operation, reference or "", written, tuple(warnings), relative)


def _refuse_misnamed_metal(genesis: Genesis, named: str) -> None:
    """Raises ``Unusable`` if a price names a commodity of the genesis, but not by its metal. Any
    other name may be that of a later series, which only the ledger knows."""
    commodities = [series for series in genesis.series if series.metal]
    if any(series.metal == named for series in commodities):
        return
    for series in commodities:
        if named.casefold() in (series.id.casefold(), series.metal.casefold()):
            raise Unusable(f'body.metal: "{named}" would price nothing; write "{series.metal}"')


def orders_of(folder: Folder | ChainNow, items: list[tuple[str, Any]]) -> list[Order]:
    """Builds an order from each item. An item is a pair of its location for error messages, such as
    "line 3", and a dict with ``type``, ``body`` and ``reference``. Raises ``Unusable``."""
    if len(items) > MAX_ORDERS:
        raise Unusable(
            f"{len(items):,} transactions exceed the limit of {MAX_ORDERS:,}: split them"
        )
    chain = _chain_now(folder)
    orders, places = [], dict[str, str]()
    for place, item in items:
        if (
            not isinstance(item, dict)
            or not isinstance(item.get("type"), str)
            or item.get("reference") is None
            or item.keys() - {"type", "body", "reference"}
        ):
            example = '{"reference": "invoice-1", "type": "TRANSFER", "body": {...}}'
            why = "the reference lets you repeat the call without paying twice"
            raise Unusable(f"{place}: expected {example}; {why}")
        try:
            order = order_of(chain, item["type"], item.get("body", {}), item["reference"])
        except Unusable as error:
            raise Unusable(f"{place}: {error}") from None
        if (first := places.setdefault(order.reference, place)) != place:
            raise Unusable(f"{place}: {first} has the same reference; give each its own")
        orders.append(order._replace(warnings=tuple(f"{place}: {text}" for text in order.warnings)))
    return orders


def read_orders(folder: Folder | ChainNow, path: Path) -> list[Order]:
    """Reads a JSON array, or one JSON object per line. Only ``[]`` may have no transactions.
    Raises ``Unusable`` and ``OSError``."""
    try:
        text = read_unicode(path)
    except UnicodeError:
        raise Unusable(f"{path} can't be read: save it as UTF-8") from None
    if not (items := list(_decode_items(path, text))) and text.strip() != "[]":
        raise Unusable(f"{path} has no transactions")
    return orders_of(folder, items)


def _decode_items(path: Path, text: str) -> Iterator[tuple[str, Any]]:
    """Yields (location for error messages, decoded JSON) for each transaction in a file's text."""
    is_array = text.lstrip().startswith("[")
    for number, part in enumerate([text] if is_array else text.split("\n"), 1):
        if not part.strip():
            continue
        try:
            value = _read_json(part, str(path) if is_array else f"{path}, line {number}")
        except (ValueError, RecursionError) as error:
            line = number + getattr(error, "lineno", 1) - 1
            expected = "one JSON object per line, or one array"
            raise Unusable(f"{path}, line {line}: expected {expected}") from None
        if is_array:
            yield from ((f"{path}, item {n}", item) for n, item in enumerate(value, 1))
        else:
            yield f"{path}, line {number}", value


def _read_json(text: str, place: str) -> Any:
    """Parses JSON. Raises ``Unusable`` for a repeated key, where ``json`` keeps the last."""

    def table(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
        for key, count in Counter(key for key, _ in pairs).items():
            if count > 1:
                raise Unusable(f'{place}: "{key}" is given more than once; keep one')
        return dict(pairs)

    return json.loads(text, parse_float=Decimal, object_pairs_hook=table)


def _parse_body(body: str) -> Any:
    """Parses a body as JSON, or else as an inline TOML table. The outer braces are optional."""
    body = body.strip()
    table = body if body.startswith("{") else f"{{{body}}}"
    with suppress(ValueError, RecursionError):
        return _read_json(table, "--body")
    try:
        return tomllib.loads(f"body = {table}", parse_float=Decimal)["body"]
    except ValueError, RecursionError:
        example = """'source = "a/cash", target = "b/cash", amount = "10.00 PKR"'"""
        raise Unusable(f"--body: expected JSON, or fields in TOML like {example}") from None


def _encode(
    type_name: str,
    fields: Any,
    rules_version: int,
    decimals: Decimals,
    chain: ChainNow | None,
    warnings: list[str],
) -> bytes:
    """Validates and encodes a transaction's fields. Values may also be written as ``chainsim
    export`` prints them, for example bytes in base64."""

    def convert(key: str, name: str, type_: inspect.Type, value: Any) -> Any:
        if isinstance(type_, inspect.DateType) and isinstance(value, str):
            with suppress(ValueError):
                return datetime.date.fromisoformat(value)
        # A field with the suffix _e4 holds its number times 10,000. Exports write that integer.
        if key.endswith("_e4") and type(value) is int:
            return Decimal(value).scaleb(-4)
        if isinstance(type_, inspect.BytesType) and isinstance(value, str) and value.endswith("="):
            with suppress(ValueError):
                return base64.b64decode(value, validate=True).hex()
        if name.endswith("_us") and chain is not None:
            return _block_time_us(f"body.{key}", value, chain, warnings)
        return value

    if isinstance(fields.get("body"), dict):
        raise Unusable('--body: this is a whole exported transaction; give only its "body"')
    if fields.get("type") == type_name:
        del fields["type"]
    rewrite_uk(fields)
    if type_name in BODIES:
        fields = convert_fields(BODIES[type_name], fields, convert)
        try:
            fields = convert_amounts(type_name, fields, tokens_in_minor_units, decimals)
        except UnitError as error:
            raise Unusable(str(error)) from None
    # Under rules version 1, most currencies are typed in minor units. ``from_minor`` rewrites those
    # amounts in place, "150 EUR" as "1.50 EUR".
    if not RuleSet(rules_version).currency_decimals and (errors := from_minor(fields, LATER_CODES)):
        raise Unusable("; ".join(f"body.{error.path}: {error.message}" for error in errors))
    problems: list[str] = []
    read = read_body(
        type_name,
        fields,
        _NoKeys(0, "ed25519"),
        lambda path, message: problems.append(message if path == "tx" else f"{path}: {message}"),
    )
    if read is None:
        raise Unusable("; ".join(problems))
    for name in ("public_key", "new_public_key"):
        if is_weak_key(getattr(read, name, None) or b""):
            raise Unusable(f"body.{name}: {WEAK_KEY}; give the public key of a real key pair")
    units = stated_units(type_name, fields, rules_version) or msgspec.UNSET
    operation = Transaction(read, units=units).encode()
    if len(operation) > MAX_OPERATION_BYTES:
        raise Unusable(f"--body has {len(operation):,} bytes; the limit is {MAX_OPERATION_BYTES:,}")
    return operation


def _block_time_us(place: str, value: Any, chain: ChainNow, warnings: list[str]) -> int:
    """Converts a time to microseconds since the deployment, and warns if it has passed."""
    now_us, hint = chain.now_us, ""
    if isinstance(value, str) and re.match(r"\d{4}-\d\d-\d\d", value):
        with suppress(ValueError):
            value = datetime.datetime.fromisoformat(value)
    try:
        if isinstance(value, datetime.datetime) and value.tzinfo is not None:
            if chain.began_us is None:
                raise Unusable(f'{place}: a simulation has no real time; write one like "+20s"')
            time_us = round(value.timestamp() * 1e6) - chain.began_us
        elif isinstance(value, str) and (offset := _RELATIVE.fullmatch(value.strip())):
            time_us = now_us + parse_duration(offset[1] or offset[2] or "0s")
        elif isinstance(value, str):
            time_us = parse_duration(value)
            hint = f': "{value}" counts from the deployment, and "+{value}" from now'
        elif type(value) is int:
            time_us, hint = value, ": a number counts microseconds from the deployment"
        else:
            raise UnitError("no time")
    except UnitError:
        raise Unusable(f'{place}: expected {_TIMES}, got "{value}"') from None
    if time_us < 0:
        raise Unusable(f'{place}: "{value}" is in the past, before the deployment')
    if time_us < now_us:
        warnings.append(f"{place} is {(now_us - time_us) / 1e6:,.1f} s in the past{hint}")
    return time_us
