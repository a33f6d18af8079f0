"""Older clients can verify a validator's answers, or "Upgrading" says who needs which release.

A client verifies a signature over its own encoding of the answer. That encoding lacks any field
which the client's release doesn't know, so such an answer is dropped as forged.
"""

from collections.abc import Iterator

import msgspec
from msgspec.inspect import StructType, Type

from chainsim.processes.deployed.queries import Answer, Holding
from consensus.encoding import encode
from tests.stored.releases import STORED

KNOWN_FIELDS = {
    "Answer": "height holdings receipt due stock",
    "Stock": "rules_version counted_us redeemed",
    "Holding": "asset free reserved frozen",
    "Referenced": "content chain number height index code detail",
    "Due": "business_day until steps queued",
    "DueStep": "due type fields needs senders cost",
    "Cost": "account currency amount shortfall",
}
"""The fields in the first release that could ask for them: 0.3.0, 0.5.0 for ``--due``, or
0.20.0 for a stock."""
LATER_FIELDS = {("Holding", "pledged"): "0.8.0"}
"""Each further field, with the release that a client needs to read it."""


def fields_of(kind: Type) -> Iterator[tuple[str, str]]:
    """Yields (struct, field) for all structs that a value of this type may contain."""
    if isinstance(kind, StructType):
        for field in kind.fields:
            yield kind.cls.__name__, field.encode_name
            yield from fields_of(field.type)
    for member in getattr(kind, "types", ()):  # of a union
        yield from fields_of(member)
    if item := getattr(kind, "item_type", None):  # of a sequence
        yield from fields_of(item)


def test_upgrading_names_the_release_for_each_field_that_older_clients_cannot_read() -> None:
    known = {(struct, name) for struct, names in KNOWN_FIELDS.items() for name in names.split()}
    assert set(fields_of(msgspec.inspect.type_info(Answer))) == known | LATER_FIELDS.keys()
    page = (STORED.parents[1] / "docs/upgrading.md").read_text("utf-8")
    rows = [line for line in page.splitlines() if line.startswith("|")]
    for (_, field), release in LATER_FIELDS.items():
        assert any(f"`{field}`" in row and f"| {release} |" in row for row in rows), field


def test_a_balance_without_a_pledge_is_signed_as_release_0_3_0_encodes_it() -> None:
    answer = Answer(5, holdings=(Holding("EUR", free=1, reserved=0, frozen=0),))
    holding = {"asset": "EUR", "free": 1, "reserved": 0, "frozen": 0}
    assert msgspec.msgpack.decode(encode(answer)) == {
        "height": 5,
        "holdings": [holding],
        "receipt": None,
    }
