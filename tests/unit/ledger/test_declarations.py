"""Each transaction type is declared completely, and its declaration exposes no rule to the audit.

``test_audit.py`` checks that each type has an audit rule, and ``test_market.py`` a generator.
"""

import inspect
import pkgutil
from annotationlib import Format, get_annotations
from importlib import import_module
from typing import get_args

import msgspec
import pytest

import nodes.ledger
from nodes.ledger import transactions
from nodes.ledger.outcomes.deals import STEPS
from nodes.ledger.request_checks import access
from nodes.ledger.request_execution import HANDLERS
from nodes.ledger.transactions import BODIES, Body, Trait, types_with_trait
from nodes.ledger.values.bodies import OneLeg
from nodes.ledger.values.receipts import SYSTEM_TYPES
from nodes.ledger.values.records import Licence, Role
from nodes.ledger.versions import RULES_V9

MODULES = [
    import_module(found.name)
    for found in pkgutil.walk_packages(nodes.ledger.__path__, "nodes.ledger.")
]


def test_every_body_class_of_the_ledger_is_registered_under_its_own_name() -> None:
    declared = {
        found
        for module in MODULES
        for _, found in inspect.getmembers(module, inspect.isclass)
        if issubclass(found, Body) and not found.__subclasses__()
    }
    assert declared == set(BODIES.values()), "see __all__, and the imports of transactions"


def test_roles_csv_names_only_known_roles_cosigners_and_licences() -> None:
    for row in access.ROWS:
        assert row.transaction in BODIES, row
        assert row.initiators, row
        assert set(row.initiators) <= {*get_args(Role), "minter", access.ANY}, row
        assert row.co_signers in ("", *access.CO_SIGNERS), row
        assert set(row.licence_states) <= set(get_args(Licence)), row


def functions_that_handle(body: type[Body]) -> list[object]:
    """The public functions ``(ctx, body)`` in the module of ``body`` that take this class."""
    signature = {"ctx": "TxContext", "body": body.__name__, "return": "None"}
    functions = inspect.getmembers(inspect.getmodule(body), inspect.isfunction)
    return [
        function
        for name, function in functions
        if not name.startswith("_") and get_annotations(function, format=Format.STRING) == signature
    ]


def test_every_type_has_exactly_one_handler_which_takes_its_body() -> None:
    assert list(HANDLERS) == list(BODIES), "list each type in HANDLERS, in alphabetical order"
    for name, body in BODIES.items():
        advice = f"{name} needs one handler (ctx, body: {body.__name__}) beside its body"
        assert functions_that_handle(body) == [HANDLERS[name]], advice


def test_modules_with_handlers_export_only_data_types() -> None:
    for module in {inspect.getmodule(body) for body in BODIES.values()}:
        for name in vars(module)["__all__"]:
            exported = getattr(transactions, name)
            assert inspect.isclass(exported), name
            assert issubclass(exported, msgspec.Struct), name
            methods = {method for method, _ in inspect.getmembers(exported, inspect.isfunction)}
            assert methods <= {"legs", "rules_needed", "__post_init__", "__annotate_func__"}, name


def test_released_types_keep_their_traits() -> None:
    released = {name for name, body in BODIES.items() if body.SINCE <= RULES_V9}
    selected = {trait: sorted(types_with_trait(trait) & released) for trait in get_args(Trait)}
    selected["operator"] = sorted(released - types_with_trait("operator"))  # The others are fewer.
    assert {trait: " ".join(names) for trait, names in selected.items()} == {
        "payment": "CASH_BURN CASH_MINT COMMODITY_MINT COMMODITY_REDEEM FORCED_TRANSFER "
        "PAYMENT_QUEUE TRANSFER",
        "meets obligations": "AUCTION_SETTLE COUPON_PAY DVP_SETTLE OFFER_SETTLE REDEEM",
        "queues": "DVP_MATCH PAYMENT_QUEUE",
        "cancels trades": "FORCED_TRANSFER FREEZE REDEEM",
        "dated": "AUCTION_OPEN COMMODITY_MINT COUPON_DECLARE FX_FIX OFFER_OPEN PRICE_FIX RATE_FIX "
        "REDEEM VAULT_ATTEST",
        "operator": "BID BID_COMMIT BID_REVEAL CASH_BURN CASH_MINT CREDIT_DRAW DVP_ACCEPT "
        "DVP_CANCEL DVP_MATCH DVP_PROPOSE DVP_SETTLE NOOP PAYMENT_CANCEL "
        "PAYMENT_QUEUE SUBSCRIBE TENDER TRANSFER",
        "ruling": "ASSET_REGISTER BID_COMMIT BID_REVEAL CLAIM_REVOKE DVP_CANCEL EVIDENCE "
        "FORCED_TRANSFER FREEZE HOLIDAYS_ADD KEY_RECOVER MINTER_REVOKE PARTY_BAR "
        "PAUSE PAYMENT_CANCEL RATE_FIX RULES_UPGRADE UNFREEZE UNPAUSE VAULT_ATTEST",
        "routine": "DAY_OPEN FX_FIX NOOP",
        "daily": "DAY_OPEN FX_FIX PRICE_FIX VAULT_ATTEST",
        "sets key": "KEY_RECOVER KEY_ROTATE PARTY_REGISTER",
        "changes network": "EVIDENCE LICENCE_SET VALIDATOR_UPDATE",
        "empowers": "ACCOUNT_OPEN ASSET_REGISTER CLAIM_ADD FX_FIX GOAML_ATTEST LICENCE_SET "
        "MINTER_AUTHORISE PARTY_REGISTER REGULATIONS_COMMENCE SECP_INCORPORATE "
        "SERIES_DEFINE",
        "neutral": "ASSET_REGISTER AUCTION_ALLOT AUCTION_CLOSE AUCTION_OPEN AUCTION_SETTLE BID "
        "BID_COMMIT BID_REVEAL CASH_BURN CASH_MINT COLLATERAL_SET COUPON_DECLARE "
        "COUPON_PAY CREDIT_DRAW CREDIT_REPAY DAY_OPEN DVP_ACCEPT DVP_CANCEL DVP_MATCH"
        " DVP_PROPOSE DVP_SETTLE FX_FIX NOOP OFFER_CLOSE OFFER_OPEN OFFER_SETTLE "
        "PRICE_FIX RATE_FIX REDEEM SERIES_DEFINE SUBSCRIBE TENDER TRANSFER",
    }


@pytest.mark.parametrize("name", BODIES)
def test_every_type_states_its_own_noun_and_restraint(name: str) -> None:
    body = BODIES[name]
    assert {"NOUN", "RESTRAINT"} <= vars(body).keys(), "state both, if only as None"
    if body.RESTRAINT:
        assert body.NOUN
        assert body.RESTRAINT.lifted_by in ("", *BODIES)
        assert "operator" in body.TRAITS


def test_every_type_declares_its_own_deal_in_agreement_with_its_fields_and_traits() -> None:
    assert STEPS.keys() == {*BODIES, *SYSTEM_TYPES}
    for name, body in BODIES.items():
        assert "DEAL" in vars(body), f"{name} needs DEAL: a DealStep, or None"
        kind, effect, id_field = STEPS[name]
        if {"payment", "meets obligations", "queues"}.intersection(body.TRAITS):
            assert body.DEAL, f"{name} moves value, so it is part of a deal"
        if kind == "transfer":
            assert issubclass(body, OneLeg), f"{name} is a transfer, so its base class is OneLeg"
            assert "payment" in body.TRAITS, f'{name} is a transfer, so its TRAITS have "payment"'
        if kind in ("payment", "trade", "auction", "bid", "offer", "order"):
            assert id_field in body.__struct_fields__, f"{name} must name the field with its id"
        elif body.DEAL:
            assert effect == "settles", f"a {kind} settles at once"
