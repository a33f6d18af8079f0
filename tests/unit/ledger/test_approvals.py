"""An approval counts as a co-signature only under the key of a registered party."""

import pytest
from msgspec.structs import replace

from consensus.encoding import encode
from nodes.ledger.request_checks.approvals import approved_digest
from nodes.ledger.transactions import Transaction, body_of
from nodes.ledger.values.bodies import Approval, Approvals
from tests.unit.ledger.support import VOTES, Desk, money, with_party

BANK, STRANGER = (VOTES.signer(name.ljust(32)) for name in (b"bank", b"stranger"))


@pytest.mark.parametrize(
    ("party", "signer", "code"),
    [("sbp", BANK, "OK"), ("sbp", STRANGER, "E_KEY"), ("stranger", STRANGER, "E_KEY")],
)
def test_validly_signed_approval_needs_a_registered_party_and_its_key(party, signer, code) -> None:
    genesis = with_party("sbp", public_key=BANK.public_key)
    body = body_of("ASSET_REGISTER", {"id": "m-2", "title": "deed", "value": money(100)})
    draft = Transaction(body, approvals=Approvals(bytes(16), deadline_us=10**9))
    signature = signer.sign(approved_digest(genesis.hash, "mof", draft))
    approvals = replace(
        draft.approvals, signatures=(Approval(party, signer.public_key, signature),)
    )
    assert Desk(genesis).send("mof", encode(replace(draft, approvals=approvals))).code == code
