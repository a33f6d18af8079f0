"""Names an account so that a reader can't take it for a party, or for another party's account."""

from __future__ import annotations

from collections.abc import Mapping


def account_label(account: str, owners: Mapping[str, str]) -> str:
    """An account's id, followed by its owner unless the id begins with that, as in ``ash/cash``."""
    owner = owners.get(account)
    if owner is None or account.partition("/")[0] == owner:
        return account
    return f"{account} (account of {owner})"
