"""Generated from roles.csv: for every type, the wrong sender, licence or moment is refused.

The expectations are read here from the specification itself, not through the ledger's reader.
"""

import csv
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, get_args

import pytest
from msgspec.structs import replace

import nodes.ledger
from nodes.ledger.values.records import Licence, Role
from tests.unit.ledger.sample_subsets import COSIGNED, LICENSED, PAUSABLE
from tests.unit.ledger.samples import ALL, Sample, envelope
from tests.unit.ledger.support import GENESIS, Desk, party

SPECIFICATION = Path(nodes.ledger.__file__).with_name("roles.csv")

with SPECIFICATION.open(encoding="utf-8", newline="") as file:
    ROWS = list(csv.DictReader(file))

SENDERS: dict[str, str] = {
    "mof": "mof",
    "sbp": "sbp",
    "pvara": "pvara",
    "secp": "secp",
    "vasp": "exchange-b",
    "dealer": "dealer-2",
    "vault": "vault",
    "investor": "sara",
    "validator": "node-1",
}
ROLES: tuple[str, ...] = get_args(Role)
LICENCES: tuple[str, ...] = get_args(Licence)


def rows_of(type_name: str) -> list[dict[str, str]]:
    return [row for row in ROWS if row["transaction"] == type_name]


def row_of(type_name: str, role: str) -> dict[str, str] | None:
    for row in rows_of(type_name):
        if role in row["initiator"].split("|") or row["initiator"] == "any":
            return row
    return None


def role_of(desk: Desk, party: str) -> str:
    return str(desk.ledger.get("party", party).role)


def set_licence(desk: Desk, party: str, licence: str) -> None:
    """Set a party's licence state directly, bypassing the transitions."""
    changed: Any = replace(desk.ledger.get("party", party), licence=licence)
    state = desk.ledger._state
    state.adopt({("party", party): changed}, state.rehashed({("party", party): changed}))


@pytest.mark.parametrize(("type_name", "make"), ALL)
def test_sample_transaction_succeeds_for_an_authorised_sender(
    type_name: str, make: Callable[[Desk], Sample]
) -> None:
    """The control for all tests below: unchanged, the sample succeeds."""
    desk = Desk()
    sender, body, cosigners = make(desk)
    before = desk.ledger.state_root
    receipt = desk.send(sender, body, *cosigners, **envelope(type_name, body, cosigners))
    assert (receipt.type, receipt.code) == (type_name, "OK"), receipt
    # The sample upgrade is in force already, and no declared payment is due.
    is_idle = type_name in ("NOOP", "RULES_UPGRADE", "PAY_DUE")
    assert (desk.ledger.state_root == before) == is_idle


def unauthorised() -> Iterator[tuple[str, Callable[[Desk], Sample], str]]:
    """Yields each sample with each role that may not send its type."""
    for type_name, make in ALL:
        for role in ROLES:
            if row_of(type_name, role) is None:
                yield type_name, make, role


@pytest.mark.parametrize(("type_name", "make", "role"), list(unauthorised()))
def test_transaction_from_an_unauthorised_role_is_refused(
    type_name: str, make: Callable[[Desk], Sample], role: str
) -> None:
    desk = Desk()
    _, body, cosigners = make(desk)
    before = desk.ledger.state_root
    receipt = desk.send(SENDERS[role], body, *(c for c in cosigners if c != SENDERS[role]))
    assert receipt.code == "E_ROLE", receipt
    assert not receipt.postings
    assert not receipt.minted
    assert desk.ledger.state_root == before


@pytest.mark.parametrize(("type_name", "make"), PAUSABLE)
def test_pause_blocks_exactly_the_types_marked_in_roles_csv(
    type_name: str, make: Callable[[Desk], Sample]
) -> None:
    desk = Desk()
    sender, body, cosigners = make(desk)
    desk.ok("mof", "PAUSE", "sbp")
    before = desk.ledger.state_root
    receipt = desk.send(sender, body, *cosigners, **envelope(type_name, body, cosigners))
    row = row_of(type_name, role_of(desk, sender))
    assert row is not None
    if row["while_paused"] == "yes":
        assert receipt.code == "OK"
    else:
        assert receipt.code == "E_PAUSED"
        assert desk.ledger.state_root == before


@pytest.mark.parametrize(("type_name", "make"), LICENSED)
def test_vasps_and_their_clients_need_a_licence_state_from_roles_csv(
    type_name: str, make: Callable[[Desk], Sample]
) -> None:
    for licence in LICENCES:
        assert_licence_rule(type_name, make, licence)


def assert_licence_rule(type_name: str, make: Callable[[Desk], Sample], licence: str) -> None:
    desk = Desk()
    sender, body, cosigners = make(desk)
    role = role_of(desk, sender)
    row = row_of(type_name, role)
    assert row is not None
    holder = sender if role == "vasp" else desk.ledger.get("party", sender).custodian
    set_licence(desk, holder, licence)
    before = desk.ledger.state_root
    receipt = desk.send(sender, body, *cosigners)
    if licence in row["licence_states"].split("|") or row["licence_states"] in ("", "any"):
        assert receipt.code == "OK", receipt
    else:
        assert receipt.code == "E_LICENCE", licence
        assert desk.ledger.state_root == before


def test_a_dealers_client_needs_no_licence() -> None:
    desk = Desk()
    receipt = desk.do(
        "sara",
        "TRANSFER",
        source="sara/main",
        target="dealer-2/main",
        amount={"asset": "PKR", "amount": 1},
    )
    assert receipt.code == "OK"


@pytest.mark.parametrize(("type_name", "make"), COSIGNED)
def test_transaction_without_its_required_cosigner_is_refused(
    type_name: str, make: Callable[[Desk], Sample]
) -> None:
    desk = Desk()
    sender, body, _ = make(desk)
    before = desk.ledger.state_root
    codes = {
        "KEY_ROTATE": "E_KEY",
        "VALIDATOR_UPDATE": "E_QUORUM",
        "SETTINGS_UPDATE": "E_QUORUM",
        "RULES_UPGRADE": "E_QUORUM",
    }
    wanted = codes.get(type_name, "E_ROLE")
    assert desk.send(sender, body).code == wanted
    stranger = "secp" if sender != "secp" else "mof"
    assert desk.send(sender, body, stranger).code == wanted
    assert desk.ledger.state_root == before


@pytest.mark.parametrize("first", ["mof", "sbp", "pvara"])
@pytest.mark.parametrize("second", ["mof", "sbp", "pvara", "secp"])
def test_pause_needs_two_of_the_three_authorities(first: str, second: str) -> None:
    receipt = Desk().do(first, "PAUSE", *([second] if second != first else []))
    assert (receipt.code == "OK") == (second not in (first, "secp"))


def test_two_parties_of_one_role_cannot_pause_the_ledger() -> None:
    deputy = party("pvara-deputy", "pvara")
    desk = Desk(replace(GENESIS, parties=(*GENESIS.parties, deputy)))
    assert desk.do("pvara", "PAUSE", "pvara-deputy").code == "E_ROLE"
    assert desk.do("pvara", "PAUSE", "pvara-deputy", "sbp").code == "OK"


def test_central_bank_burns_cash_in_its_own_account_without_a_cosigner() -> None:
    desk = Desk()
    burn = {"account": "sbp/main", "amount": {"asset": "PKR", "amount": 5}}
    assert desk.do("sbp", "CASH_BURN", **burn).code == "OK"
    assert desk.do("sbp", "CASH_BURN", **(burn | {"account": "nobody"})).code == "E_ROLE"
