"""Every transaction type declares how its steps are ordered."""

import pytest

from nodes.ledger.transactions import TYPES
from scenarios.plan import order
from tests.unit.ledger.samples import SAMPLES
from tests.unit.ledger.support import Desk


@pytest.mark.parametrize("name", TYPES.values())
def test_transaction_type_is_declared_as_either_business_or_an_operators_step(name):
    sender, body, _ = SAMPLES[name][0](Desk())
    is_business = order.subjects_of(sender, body) is not None
    assert is_business != (name in order.OPERATOR_TYPES)


def test_operator_types_name_only_existing_transactions():
    assert set(TYPES.values()) >= order.OPERATOR_TYPES


def test_undeclared_type_gets_no_default_order(monkeypatch):
    monkeypatch.setattr(order, "OPERATOR_TYPES", order.OPERATOR_TYPES - {"FREEZE"})
    sender, body, _ = SAMPLES["FREEZE"][0](Desk())
    with pytest.raises(AssertionError, match="declare the order of Freeze"):
        order.subjects_of(sender, body)
