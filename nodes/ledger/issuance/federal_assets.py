"""ASSET_REGISTER: assets that the ministry leases back, each of which may back one series."""

from __future__ import annotations

from nodes.ledger.codes import E_BACKING, E_DUP, Refused
from nodes.ledger.context import Act
from nodes.ledger.instruments.registry import CURRENCY
from nodes.ledger.records import FederalAsset, Series
from nodes.ledger.transactions import AssetRegister


def register_asset(act: Act, body: AssetRegister) -> None:
    """ASSET_REGISTER: register a federal asset with a unique id and title document."""
    if act.get(("asset", body.id)) is not None:
        raise Refused(E_DUP, f"asset {body.id} is registered")
    other: str | None = act.get(("title", body.title))
    if other is not None:
        raise Refused(E_BACKING, f"its title is that of {other}")
    if body.value.asset != CURRENCY:
        raise Refused(E_BACKING, f"assets are valued in {CURRENCY}")
    asset = FederalAsset(id=body.id, title=body.title, value=body.value.amount)
    act.put(("asset", body.id), asset)
    act.put(("title", body.title), body.id)


def encumber(act: Act, series: Series) -> None:
    """Bind a new series to its backing asset; E_BACKING if the asset is unknown or in use."""
    if not series.underlying:
        return
    asset: FederalAsset | None = act.get(("asset", series.underlying))
    if asset is None:
        raise Refused(E_BACKING, f"no asset {series.underlying} is registered")
    user: str | None = act.get(("backs", asset.id))
    if user is not None:
        raise Refused(E_BACKING, f"{asset.id} backs {user}")
    act.put(("backs", asset.id), series.id)


def check_backing(act: Act, series: Series, amount: int) -> None:
    """E_BACKING if ``amount`` more of a series would exceed the value of its asset."""
    if not series.underlying:
        return
    asset: FederalAsset = act.get(("asset", series.underlying))
    outstanding = act.outstanding(series.id) + amount
    if outstanding > asset.value:
        raise Refused(E_BACKING, f"{asset.id} is worth {asset.value}, not {outstanding}")
