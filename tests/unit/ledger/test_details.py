"""The templates of refusals: their hashed text, and the fields that are read back from it."""

import ast
import re
from pathlib import Path

import pytest
from msgspec.structs import asdict

from chainsim.support.text.receipts import readable
from nodes import ledger
from nodes.ledger.conventions.currencies import Units
from nodes.ledger.instruments.bonds import MAX_COUPON_E4
from nodes.ledger.request_checks.references import REPEAT, shown_code
from nodes.ledger.values import details
from nodes.ledger.values.codes import E_DUP

VALUES = {"amount": 15, "other": 20, "asset": "PHP", "name": "a/cash", "bid": 7, "state": "REVOKED"}
VALUES |= {"count": 3, "date": "2027-03-01", "percent": "12.5"}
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
    "a/cash would send 15 since 2027-03-01",
    "from 15 PHP on, a travel-rule hash is needed",
    "a rate is above zero and at most 1000000",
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
    found, fields, _ = details.parse(template.text(**VALUES))
    stated = {name: it for name, it in VALUES.items() if f"{{{name}}}" in template.wording}
    assert found is template
    assert stated.items() <= asdict(fields).items()


@pytest.mark.parametrize("template", [it for it in details.TEMPLATES if it.private])
def test_text_without_its_amount_is_parsed_as_the_same_kind_of_refusal(template) -> None:
    stored = template.private.format(**VALUES)
    found = details.parse(stored)
    assert (found.template, found.is_private) == (template, True)
    assert readable(stored, Units(), "PHP") == stored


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


@pytest.mark.parametrize("template", details.TEMPLATES, ids=lambda it: it.wording)
def test_every_amount_of_a_template_is_shown_in_major_units(template: details.Template) -> None:
    stored = template.text(**VALUES | {"amount": 123_456, "other": 987_654})
    shown = readable(stored, Units(), "PHP")
    assert not re.search(r"\d{5}", shown)
    assert bool(re.search(r"1,234\.56 (PHP|USD)", shown)) == ("123456" in stored)
    assert bool(re.search(r"9,876\.54 (PHP|USD)", shown)) == ("987654" in stored)


def test_no_template_has_an_amount_in_a_field_that_outputs_leave_as_it_is() -> None:
    assert set(details.Fields.__struct_fields__) == set(VALUES)


def test_the_highest_rate_is_shown_as_a_percentage() -> None:
    stored = f"a rate is above zero and at most {MAX_COUPON_E4}"
    assert readable(stored, Units()).endswith(f"at most {MAX_COUPON_E4 // 10_000} %")


NO_AMOUNTS = """
    EARLIEST_YEAR IN_PROGRESS LATEST_YEAR MAX_COUPONS MAX_HOLD_DAYS MAX_HOLDER_RATES MAX_INVESTORS
    MAX_WAITING MAX_WAITING_PER_PARTY MAX_WEEKS MAX_WHOLE_YEARS MAX_YEARS OPEN_ENDED PKR SUBSCRIBE
    USD __module__ __name__ account any_currency asset backing buyer code counterparty country
    coupons culprit currencies currency custom_terms date effective entered epoch exchanges expires
    expiry_height field firm goods height hex id id_ isin keeper key kind lei licence metal name
    noun number numbers oldest owner partition party payer payment_date place prices record_date
    reference remedy sealed serial series settlement_date signers since source start state status
    contract subject today token topic underlying unit user validator vault year yield_basis
"""
"""The last names of the expressions that are never an amount."""
NO_AMOUNTS_IN = {
    "auction": ("settlement",),
    "auction_book": ("found", "wanted"),
    "commodity": ("backed", "lot", "stock"),
    "context": ("left",),  # in an assertion
    "coupons": ("recorded", "wanted"),
    "days": ("rate", "expected"),
    "dvp": ("due",),
    "holidays": ("new[0]",),
    "limits": ("whole", "fraction", "refusal.detail"),  # a percentage, and a template's text
    "offer_settlement": ("face",),  # in a receipt's data
    "offers": ("due",),
    "parties": ("taken",),
    "queue_rules": ("share", "total"),
    "redemption": ("payment_day", "series.instrument"),
    "series": ("backed_series", "other"),
    "supply": ("series.issue_date",),
    "units": ("allowed[0]",),
    # These name their unit or their field in a scenario, or have a ``Problem.readable``.
    "validation": (
        *("MAX_AMOUNT", "MAX_COUPON_E4", "TOKEN_PREFIX", "highest", "preset.denomination"),
        "wording",
    ),
    "validators": ("wanted",),
    # Contracts compute in major units, and most of these are in errors for their authors.
    "contract": ("after", "amount", "row"),
    "debts": ("debt.creditor", "due"),
    "declarations": ("day", "due", "last_close"),
    "money": ("MAX_DIGITS", "exact", "money", "other", "self", "self.amount"),
    "program": (
        *("body.method", "code.co_filename", "code.co_firstlineno", "method", "problem", "result"),
        *("refusal.detail", "self.kind.__qualname__", "self.place_of(method)", "deed", "part"),
        *("advice", "error"),
    ),
}
"""By module, the expressions whose names could also be those of an amount."""


def formatted_values():
    """Yields (file, expression) for each value in an f-string of a module that words refusals."""
    for path in sorted(Path(ledger.__file__).parent.rglob("*.py")):
        source = path.read_text(encoding="utf-8")
        if "Refused(" in source or "Problem(" in source:
            for node in ast.walk(ast.parse(source)):
                if isinstance(node, ast.FormattedValue):
                    yield path.stem, ast.unparse(node.value)


@pytest.mark.slow
def test_no_refusal_formats_an_amount_without_a_template() -> None:
    """Outputs can convert only the amounts of a template. If a new value is no amount, list it."""
    unknown = {
        (module, value)
        for module, value in formatted_values()
        if re.findall(r"[A-Za-z_]\w*", value)[-1] not in NO_AMOUNTS.split()
        and value not in NO_AMOUNTS_IN.get(module, ())
    }
    assert unknown == set()
