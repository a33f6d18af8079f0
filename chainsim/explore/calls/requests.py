"""Turns each action of the search into the request that its verb would send in a full run."""

from collections.abc import Callable
from typing import Final

import msgspec

from chainsim.explore.calls.moves import (
    SEIZURE_ORDER,
    TRAVEL_DATA,
    Action,
    Call,
    Fixing,
    Freeze,
    Halt,
    Seizure,
    Transfer,
)
from chainsim.runs.bare_chain import BareChain
from consensus.messages import Request
from nodes.ledger import transactions as tx
from nodes.ledger.contracts.money import Money, minor_units
from nodes.ledger.store.kinds import ACCOUNT, SERIES
from nodes.ledger.values.records import CENTRAL_BANK, LICENSOR, MINISTRY
from scenarios.values.quotes import rounded_price_e4
from scenarios.verbs.parts import FREEZE_ORDER, travel_hash

_TRAVEL_HASH: Final = travel_hash(TRAVEL_DATA)
_encode: Final[Callable[[object], bytes]] = msgspec.json.Encoder().encode


class Requests:
    """Makes requests for one ledger. They all have the number 1, which trials never use up."""

    def __init__(self, chain: BareChain) -> None:
        self._chain: Final = chain
        self._ledger: Final = chain.ledger
        parties = reversed(chain.ledger.genesis.parties)
        first_with_role = {party.role: party.id for party in parties}
        self.central_bank: Final = first_with_role.get(CENTRAL_BANK, "")
        self.licensor: Final = first_with_role.get(LICENSOR, "")
        self.second_authority: Final = self.licensor or first_with_role.get(MINISTRY, "")
        """The party that co-signs a halt. Like the others, it is empty if there is none."""

    def of(self, action: Action) -> Request:
        """The request of an action, on the ledger's present state."""
        sender, body, cosigner = self._parts(action)
        operation = tx.Transaction(body).encode()
        return self._chain.request(sender, 1, operation, (cosigner,) if cosigner else ())

    def _parts(self, action: Action) -> tuple[str, tx.AnyBody, str | None]:
        """The sender, the body and the co-signer."""
        body: tx.AnyBody
        match action:
            case Call():
                body = tx.ContractCall(
                    contract=action.contract,
                    method=action.method,
                    arguments=_encode(action.arguments).decode(),
                    travel_hash=_TRAVEL_HASH,
                )
                return action.by, body, action.cosigner
            case Transfer(amount, source, target):
                body = tx.Transfer(
                    source=source,
                    target=target,
                    amount=self._minor(amount),
                    travel_hash=_TRAVEL_HASH,
                )
                return self._ledger.reader().existing((ACCOUNT, source)).owner, body, None
            case Seizure(amount, source, target):
                body = tx.ForcedTransfer(
                    source=source, target=target, amount=self._minor(amount), order=SEIZURE_ORDER
                )
                return self.licensor, body, self.central_bank
            case Freeze():
                return self.central_bank, self._freeze(action), None
            case Halt(series, is_lifted):
                body = tx.SeriesResume(series=series) if is_lifted else tx.SeriesHalt(series=series)
                return self.central_bank, body, self.second_authority
            case Fixing():
                return self.central_bank, self._fixing(action), None

    def _freeze(self, freeze: Freeze) -> tx.FreezeOrder | tx.UnfreezeOrder:
        order = tx.UnfreezeOrder if freeze.is_lifted else tx.FreezeOrder
        if freeze.amount is None:
            return order(party=freeze.subject, order=FREEZE_ORDER)
        return order(account=freeze.subject, amount=self._minor(freeze.amount), order=FREEZE_ORDER)

    def _fixing(self, fixing: Fixing) -> tx.PriceFixing:
        state = self._ledger.reader()
        today, price_e4 = state.today_or_first(), rounded_price_e4(fixing.price)
        if metal := state.existing((SERIES, fixing.series)).metal:
            return tx.PriceFixing(date=today, metal=metal, price_e4=price_e4)
        return tx.PriceFixing(date=today, series=fixing.series, price_e4=price_e4)

    def _minor(self, amount: Money) -> tx.Money:
        return tx.Money(amount.asset, minor_units(self._ledger.reader(), amount))
