"""Labels an account for display, so that it isn't mistaken for a party (an institution or investor)
or for another party's account."""

from collections.abc import Mapping


def account_label(account: str, owners: Mapping[str, str]) -> str:
    """Returns an account's id with its owner, as in ``vault (account of ash)``. An id that begins
    with its owner, such as ``ash/cash``, stays as it is. ``owners`` maps accounts to parties."""
    owner = owners.get(account)
    if owner is None or account.partition("/")[0] == owner:
        return account
    return f"{account} (account of {owner})"
