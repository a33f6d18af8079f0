"""The templates of refusals: their hashed text, and the fields that are read back from it."""

from __future__ import annotations

import pytest
from msgspec.structs import asdict

from nodes.ledger.request_checks.references import REPEAT, shown_code
from nodes.ledger.values import details
from nodes.ledger.values.codes import E_DUP

VALUES = {"amount": 15, "other": 20, "asset": "PHP", "name": "a/cash", "bid": 7, "state": "REVOKED"}
RELEASED = [
    "licence of a/cash is REVOKED",
    "a/cash has 15 PHP free",
    "a/cash lacks 15 PHP",
    "a/cash would hold 15 PHP",
    "at most 15 PHP may be outstanding",
    "a/cash may mint PHP up to a supply of 15",
    "15 of 20 US cents would be outstanding",
    "not a multiple of 15",
    "a/cash has no approval to send 15",
    "at most 15",
    "the target is 15",
    "bid 7 of a/cash gets 15, not 20",
    "a/cash is worth 15, not 20",
    "orders are 15 and multiples of 20 above it",
    "the order is too large for an offer of 15",
    "the minimum or increment exceeds the offer of 15",
    "only 15 is frozen under that order",
    "15 units don't cover 20 outstanding",
    "15 units are attested",
    "the deadline has passed",
    "not the sender's registered key",
    "no transaction of a known type and form",
    "the delivery is of a series, the payment of a currency",
    f"{VALUES['asset']} is no bond or bill",
    f"{VALUES['name']} is no exchange",
    f"{VALUES['name']} is not a client's account at an exchange",
]


def test_receipt_detail_templates_produce_the_same_text_as_earlier_releases() -> None:
    assert set(RELEASED) <= {template.text(**VALUES) for template in details.TEMPLATES}


@pytest.mark.parametrize("template", details.TEMPLATES, ids=lambda it: it.wording)
def test_text_is_parsed_into_its_own_template_and_fields(template: details.Template) -> None:
    found, fields = details.parse(template.text(**VALUES))
    stated = {name: it for name, it in VALUES.items() if f"{{{name}}}" in template.wording}
    assert found is template
    assert stated.items() <= asdict(fields).items()


@pytest.mark.parametrize(
    "detail",
    ["", "at most", "at most x", "at most 1e3", "at most 5 bids", "no account a lacks 5 PHP"],
)
def test_text_that_only_resembles_a_template_has_no_fields(detail: str) -> None:
    assert details.parse(detail) is None


@pytest.mark.parametrize(
    ("number", "chain", "shown"),
    [("1", "ab" * 32, REPEAT), ("x", "ab" * 32, E_DUP), ("1", "z", E_DUP), ("1", "ab", E_DUP)],
)
def test_duplicate_receipt_is_shown_as_a_repeat_only_if_its_detail_is_well_formed(
    number: str, chain: str, shown: str
) -> None:
    detail = f"repeats request {number} in block 2 at index 0 of chain {chain}: OK "
    assert shown_code(E_DUP, detail) == shown
