"""Reading the transaction body of a scripted step."""

from nodes.ledger.transactions import AuctionClose, CashMint, DvpPropose, Money
from scenarios.support.keys import Keys
from scenarios.workload.bodies import read_body


class TestBodies:
    KEYS = Keys(1, "fast")

    def read(self, type_name: str, **fields: object) -> object:
        found: list[str] = []
        body = read_body(type_name, fields, self.KEYS, lambda path, _: found.append(path))
        assert (body is None) == bool(found)
        return body if body is not None else found

    def test_money_times_and_decimals_become_the_ledgers_integers(self) -> None:
        assert self.read("CASH_MINT", account="a", amount="1.50 PKR") == CashMint(
            account="a", amount=Money("PKR", 150)
        )
        close = self.read("AUCTION_CLOSE", auction="a", cutoff="94.9435", amount="10.00 PKR")
        assert close == AuctionClose(auction="a", cutoff_e4=949_435, amount=1000)
        leg = {"source": "a", "target": "b", "amount": "5 PIB"}
        dvp = self.read(
            "DVP_PROPOSE", id="d", counterparty="b", delivery=leg, payment=leg, deadline="30s"
        )
        assert isinstance(dvp, DvpPropose)
        assert dvp.deadline_us == 30_000_000
        assert dvp.delivery.amount == Money("PIB", 5)

    def test_all_errors_in_a_transaction_body_are_reported(self) -> None:
        assert self.read("CASH_MINT", acount="a", amount="1.505 PKR") == [
            "body.acount",
            "body.amount",
            "body.account",
        ]
        assert self.read("CASH_MINT", account="a", amount="0.00 PKR") == ["body.amount.amount"]
        assert self.read("NOTHING") == ["tx"]
        leg = {"source": "a", "target": "b", "amount": "5 PIB"}
        wrong = self.read(
            "DVP_PROPOSE", id=1, counterparty="b", delivery=leg, payment={}, deadline=-1
        )
        legs = [f"body.payment.{name}" for name in ("source", "target", "amount")]
        assert wrong == ["body.id", *legs]

    def test_a_registration_takes_the_roles_of_a_genesis(self) -> None:
        for role, stored in (("bank", "dealer"), ("central-bank", "sbp"), ("sbp", "sbp")):
            assert self.read("PARTY_REGISTER", id="new", role=role).role == stored
        for wrong in ("bnak", 1, ["bank"]):
            assert self.read("PARTY_REGISTER", id="new", role=wrong) == ["body.role"]

    def test_omitted_public_key_defaults_to_the_partys_derived_key(self) -> None:
        body = self.read("PARTY_REGISTER", id="investor-1", role="investor")
        assert body.public_key == self.KEYS.party("investor-1").public_key  # type: ignore[attr-defined]
