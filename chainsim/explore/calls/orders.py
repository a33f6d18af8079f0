"""Draws what happens to a contract apart from its calls: the authorities' orders, fixings of
prices, and plain transfers of the series that it governs. All odds are in percent."""

from collections.abc import Sequence
from decimal import Decimal
from typing import Final

from msgspec.structs import replace

from chainsim.explore.calls.moves import Action, Fixing, Freeze, Halt, Move, Seizure, Transfer
from chainsim.explore.calls.values import Values
from nodes.ledger.contracts.holds import Hold
from nodes.ledger.contracts.reading import LedgerReader

_PRICE_CHANGES: Final = tuple(map(Decimal, ("0.5", "0.9", "0.99", "1.01", "1.1", "2")))
_CENT: Final = Decimal("0.01")
_PAR: Final = Decimal(100)
_MAX_DEBT_PRICE: Final = Decimal(200)
_MAX_PRICE: Final = Decimal(10**8)


def draw_order(values: Values, earlier: Sequence[Move]) -> Action | None:
    """An order of an authority; None if the one that was drawn is impossible here."""
    scene, pick = values.scene, values.stream.pick
    if not scene.bench.requests.central_bank:
        return None
    orders = [move.action for move in earlier if isinstance(move.action, Freeze | Halt)]
    if orders and values.chance(25):
        return replace(pick(orders), is_lifted=True)
    party, account, asset = _holding(values)
    if values.chance(55):
        return _taking(values, party, account, asset)
    if asset in scene.series and scene.bench.requests.second_authority and values.chance(50):
        return Halt(asset)
    # Those who are paid can be in the way too.
    return Freeze(party if values.chance(50) else values.party())


def _holding(values: Values) -> tuple[str, str, str]:
    """The owner, account and asset of a holding, usually one with a hold of the focused row."""
    scene, pick = values.scene, values.stream.pick
    if (holds := values.focus.all[Hold]) and values.chance(90):
        hold = pick(holds)
        return hold.owner, hold.account, hold.asset
    party = values.party()
    return party, pick(scene.accounts[party] or [""]), pick(scene.assets)


def _taking(values: Values, party: str, account: str, asset: str) -> Action | None:
    """A freeze or seizure of just more than is free, which ends the newest hold, or of all."""
    scene, pick = values.scene, values.stream.pick
    balance = scene.bench.state().balance(account, asset)
    everything = balance.free + balance.reserved
    if not everything:
        return None
    minor = pick((min(balance.free + scene.step_of(asset), everything), everything))
    amount = scene.money(minor, asset)
    taker = values.party()
    if (
        scene.bench.requests.licensor
        and taker != party
        and scene.accounts[taker]
        and values.chance(40)
    ):
        return Seizure(amount, account, pick(scene.accounts[taker]))
    return Freeze(account, amount)


def draw_fixing(values: Values) -> Fixing | None:
    """A new price of a series, near its present one; None if no price can be fixed."""
    scene, pick = values.scene, values.stream.pick
    candidates = [asset for asset in scene.assets if asset in scene.series]
    if not (candidates and scene.bench.requests.central_bank):
        return None
    series = pick(candidates)
    is_debt = not scene.series[series].metal
    contract = next(iter(scene.bench.programs.values())).instance(scene.bench.state())
    price = _PAR
    if fixing := LedgerReader.fixing(contract, series):  # The contract may have hidden the method.
        price = fixing.price.amount * _PAR if is_debt else fixing.price.amount
    price = min(price * pick(_PRICE_CHANGES), _MAX_DEBT_PRICE if is_debt else _MAX_PRICE)
    return Fixing(series, max(price.quantize(_CENT), _CENT))


def draw_transfer(values: Values) -> Transfer | None:
    """A transfer of a governed series by one of its holders; None if that was impossible."""
    scene, pick = values.scene, values.stream.pick
    series = pick(scene.governed)
    holders = [party for party in values.senders if scene.free(party, series)]
    taker = values.party()
    if not (holders and scene.accounts[taker]):
        return None
    ledger, step = scene.bench.ledger, scene.step_of(series)
    source = max(scene.accounts[pick(holders)], key=lambda id_: ledger.balance(id_, series))
    target = pick(scene.accounts[taker])
    steps = ledger.balance(source, series) // step
    count = pick((1, steps // 10, steps // 3, steps // 2, steps))
    if source == target or not count:
        return None
    return Transfer(scene.money(count * step, series), source, target)
