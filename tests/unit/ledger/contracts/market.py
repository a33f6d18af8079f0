"""A ledger with contracts, and a contract that passes each use of a hold straight on to it."""

from collections.abc import Iterable
from datetime import date
from typing import Any

import msgspec
from msgspec.structs import replace

from chainsim.contracts import Blocked, Contract, Hold, Money, Table, call
from nodes.ledger.contracts.program import ContractProgram, marked_methods
from nodes.ledger.genesis import Genesis, OpeningBalance, Policies
from nodes.ledger.programs import PROGRAMS
from nodes.ledger.settlement.contract_calls import ContractCall
from nodes.ledger.values.contract_records import RESULT, DeployedContract
from nodes.ledger.values.receipts import Receipt
from nodes.ledger.values.records import Account, Rules
from tests.unit.checks.ledger_story import TracedDesk
from tests.unit.ledger.support import GENESIS, MILLION, PIB, money, party

BOND = PIB.id
TRAVEL_RULE = Policies(travel_rule_threshold=5 * MILLION)
LAST_WEEK, REDEMPTION_DAY = date(2023, 8, 16), date(2023, 8, 21)


def cash(millions: int) -> Money:
    return Money(millions * 1_000_000, "PKR")


def bonds(millions: int) -> Money:
    return Money(millions * 1_000_000, BOND)


class Keeper(Contract):
    """Has no rules of its own. A payment or trade that is blocked returns the code and party."""

    ended = Table(Money)  # by the number of the hold
    linked = Table(Hold)  # by the number of the hold whose end releases it

    @call
    def keep(self, amount: Money, of: str | None = None) -> Hold:
        return self.reserve(amount, of=of)

    @call
    def adjust(self, hold: Hold, amount: Money) -> None:
        self.resize(hold, amount)

    @call
    def free(self, hold: Hold) -> None:
        self.release(hold)

    @call
    def send(self, hold: Hold, amount: Money, to: str) -> tuple[str, str]:
        try:
            self.pay(hold, amount, to=to)
        except Blocked as blocked:
            return blocked.code, blocked.party
        return "OK", ""

    @call
    def swap(self, goods: Hold, quantity: Money, funds: Hold, price: Money) -> tuple[str, str]:
        try:
            self.trade(goods, quantity, funds, price)
        except Blocked as blocked:
            return blocked.code, blocked.party
        return "OK", ""

    @call
    def link(self, first: Hold, second: Hold) -> None:
        self.linked[first.number] = second

    @call
    def send_twice(self, amount: Money, first: str, second: str, *, refuse: bool = False) -> None:
        """Changes a table, a hold, a debt and a balance before anything can refuse the call."""
        hold = self.linked[0] = self.reserve(amount * 2)
        self.owe(first, second, amount, due=self.now)
        self.pay(hold, amount, to=first)
        self.pay(hold, amount, to=second)
        self.require(not refuse, "refused on request")

    def on_hold_ended(self, hold: Hold, amount: Money) -> None:
        self.ended[hold.number] = amount
        if other := self.linked.get(hold.number):
            self.release(other)


def market_genesis(
    policies: Policies = GENESIS.policies, terms: Any = msgspec.UNSET, **rules: Any
) -> Genesis:
    """The test genesis with these rules for its bond, and with ann, who lives abroad."""
    ann = party("ann", "investor", custodian="exchange-b", country="AE")
    funds = (
        OpeningBalance(account=id_, asset="PKR", amount=1_000 * MILLION)
        for id_ in ("ann/main", "mof/proceeds")
    )
    return replace(
        GENESIS,
        policies=policies,
        parties=(*GENESIS.parties, ann),
        accounts=(*GENESIS.accounts, Account(id="ann/main", owner="ann", custodian="exchange-b")),
        balances=(*GENESIS.balances, *funds),
        series=(replace(PIB, rules=Rules(**rules), terms=terms),),
    )


KEEPERS = (ContractProgram(Keeper, "keeper", {}), ContractProgram(Keeper, "other", {}))


class Market(TracedDesk):
    """A ledger with contracts, on its first business day. Amounts are in millions."""

    def __init__(self, *programs: ContractProgram, genesis: Genesis | None = None) -> None:
        self.programs = {program.id: program for program in programs or KEEPERS}
        deployed = {
            DeployedContract(
                id_, program.code, msgspec.json.encode(program.settings).decode()
            ): program
            for id_, program in self.programs.items()
        }
        PROGRAMS.update(deployed)
        genesis = genesis or market_genesis()
        super().__init__(replace(genesis, contracts=tuple(deployed)))
        self.open_day(genesis.first_business_day)

    def call(
        self,
        sender: str,
        name: str,
        /,
        travel_hash: bytes | None = None,
        cosigners: Iterable[str] = (),
        **given: Any,
    ) -> Receipt:
        """Execute the call ``contract.method``."""
        contract, method = name.split(".")
        arguments = msgspec.json.encode(given).decode()
        body = ContractCall(
            contract=contract, method=method, arguments=arguments, travel_hash=travel_hash
        )
        return self.send(sender, body, *cosigners)

    def result(self, sender: str, name: str, /, **given: Any) -> Any:
        """Execute a call that must succeed, and return its result as plain JSON."""
        receipt = self.call(sender, name, **given)
        assert receipt.code == "OK", receipt
        return msgspec.json.decode(dict(receipt.data).get(RESULT, "null"))

    def keep(self, owner: str, amount: Money, **more: Any) -> Hold:
        return Hold(**self.result(owner, "keeper.keep", amount=amount, **more))

    def try_to_keep(self, owner: str, amount: Money, **more: Any) -> Hold | None:
        """Like ``keep``; None if the ledger refuses."""
        result = dict(self.call(owner, "keeper.keep", amount=amount, **more).data).get(RESULT)
        return msgspec.json.decode(result, type=Hold) if result else None

    def pay(self, hold: Hold, amount: Money, to: str, by: str = "keeper") -> tuple[str, str]:
        """Let a third party make a contract pay. Returns the code, and the party in the way."""
        return tuple(self.result("dealer-2", f"{by}.send", hold=hold, amount=amount, to=to))

    def trade(self, goods: Hold, quantity: Money, funds: Hold, price: Money) -> tuple[str, str]:
        """Like ``pay``, for a trade."""
        terms = {"goods": goods, "quantity": quantity, "funds": funds, "price": price}
        return tuple(self.result("dealer-2", "keeper.swap", **terms))

    def contract(self, id_: str) -> Any:
        """A contract on the current state, to read its tables and figures."""
        return self.programs[id_].instance(self.ledger.reader(self.time_us))

    def parts(self, owner: str, asset: str = BOND) -> tuple[float, ...]:
        """The free, reserved and frozen part of a holding."""
        partitions = ("free", "reserved", "frozen")
        return tuple(self.ledger.balance(f"{owner}/main", asset, it) / MILLION for it in partitions)

    def freeze(self, owner: str, millions: int = 0, asset: str = BOND) -> None:
        """Freeze an amount, or else the whole account."""
        amount = {"amount": money(millions * MILLION, asset)} if millions else {}
        self.ok("pvara", "FREEZE", account=f"{owner}/main", order="writ", **amount)

    def seize(self, owner: str, millions: int, asset: str = BOND) -> Receipt:
        leg = {"source": f"{owner}/main", "target": "sbp/main"}
        amount = money(millions * MILLION, asset)
        return self.do("pvara", "FORCED_TRANSFER", "sbp", **leg, amount=amount, order="court")

    def halt(self) -> None:
        self.ok("sbp", "SERIES_HALT", "mof", series=BOND)

    def suspend(self, exchange: str) -> None:
        self.ok("pvara", "LICENCE_SET", party=exchange, state="SUSPENDED")

    def bar(self, id_: str) -> None:
        self.ok("pvara", "PARTY_BAR", "sbp", party=id_, order="sanction")

    def pay_coupon(self, number: int) -> None:
        self.ok("sbp", "COUPON_DECLARE", series=BOND, number=number)
        self.ok("sbp", "COUPON_PAY", series=BOND, number=number)

    def alarms(self) -> dict[str, str]:
        """The violations of the money checks, and the contracts' invariants that are false."""
        alarms = self.violations()
        for id_, program in self.programs.items():
            for name in marked_methods(program.kind, "invariant"):
                if not program.holds(self.ledger.reader(self.time_us), name):
                    alarms[f"{id_}.{name}"] = "is false"
        return alarms


def before_maturity(*programs: ContractProgram, terms: Any = msgspec.UNSET) -> Market:
    """A market a few days before the last coupon, number 6, and the redemption."""
    genesis = replace(market_genesis(terms=terms), first_business_day=LAST_WEEK, fx_fixes=())
    return Market(*programs, genesis=genesis)
