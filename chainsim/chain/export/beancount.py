"""Exports a run's ledger as a double-entry journal that beancount's ``bean-check`` accepts.

Each receipt with postings becomes a transaction on its business date. Minted and burned amounts
balance against ``Equity:Issued``, genesis balances against ``Equity:Opening``. The journal ends by
asserting every account's final balance. Currencies are in major units, other assets in minor units.

The key of a balance is (account, asset, partition); a partition is its free, reserved, frozen or
pledged part. Each taxed coupon or redemption gets a ``custom`` entry, with ``outcome``, ``gross``,
``tax`` and ``net``.
"""

import datetime
import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from decimal import Decimal

from chainsim.chain.entries import ChainEntry, ReceiptChain, Taxed
from chainsim.support.text.foreign import sanitise_text
from chainsim.support.text.quantities import plural
from scenarios.values.money import NO_DECIMALS, Decimals, decimal_places_of

ISSUED = "Equity:Issued"
OPENING = "Equity:Opening"
TOLERANCE = "~ 0.001"
"""Tolerance of balance assertions; beancount's default would accept an error of 0.01."""
_MAX_COMMODITY_LENGTH = 24
_KEYWORDS = ("TRUE", "FALSE", "NULL")
"""Keywords that beancount rejects as commodity names."""
_PARTITIONS = ("Free", "Reserved", "Frozen", "Pledged")


def journal(
    chain: ReceiptChain,
    title: str,
    start: datetime.date,
    currencies: Iterable[str],
    decimals: Decimals = NO_DECIMALS,
) -> str:
    """The chain as a Beancount journal. Accounts open the day before ``start``, the first day."""
    places = {code: decimal_places_of(code, decimals) for code in currencies}
    names = _Names(chain, places)
    first = (start - datetime.timedelta(days=1)).isoformat()
    opening = chain.opening()
    lines = [f'option "title" "{_escape_string(title)}"', ""]
    # An account's id begins with its owner's, as in "bank-a/cash".
    owners = {names.account(key): key[0].partition("/")[0] for key in names.keys}
    for account in names.accounts():
        lines.append(f"{first} open {account}")
        if holder := chain.party_names.get(owners.get(account, "")):
            lines.append(f'  holder: "{_escape_string(holder)}"')
    lines += ["", f'{first} * "genesis"']
    for key, amount in sorted(opening.items()):
        lines.append(names.posting(key, amount))
        lines.append(f"  {OPENING}  {names.amount(key[1], -amount)}")
    last = first
    for entry in chain.entries:
        if entry.postings:
            last = entry.day or first
            lines += ["", *_transaction_lines(entry, last, names)]
    for owed in chain.taxed:
        lines += ["", *_withholding_lines(owed, names)]
    # Beancount checks a balance at the start of its date, so the assertions are a day later.
    after = (datetime.date.fromisoformat(last) + datetime.timedelta(days=1)).isoformat()
    lines.append("")
    for key in sorted(names.keys):
        number, commodity = names.parts(key[1], chain.balances.get(key, 0))
        tolerance = TOLERANCE if decimal_places_of(key[1], decimals) < 3 else "~ 0"
        lines.append(f"{after} balance {names.account(key)}  {number} {tolerance} {commodity}")
        if scope := chain.freezes.get(key):
            lines.append(f'  freeze: "{scope}"')
    return "\n".join(lines) + "\n"


def _transaction_lines(entry: ChainEntry, day: str, names: _Names) -> Iterator[str]:
    who = entry.sender or "the ledger"
    what = "move to another custodian" if entry.is_move else entry.type
    if "contract" in entry.body:
        deals = (plural(count, kind) for kind, count in Counter(entry.deals).items())
        what = ", ".join((f"call of {entry.body['contract']}.{entry.body['method']}", *deals))
    yield f'{day} * "{_escape_string(who)}" "{_escape_string(what)}"'
    yield f"  height: {entry.height}"
    yield f"  position: {entry.position}"
    for account, asset, partition, delta in entry.postings:
        yield names.posting((account, asset, partition), delta)
    for asset, amount in entry.minted:
        yield f"  {ISSUED}  {names.amount(asset, -amount)}"


def _withholding_lines(owed: Taxed, names: _Names) -> Iterator[str]:
    """A ``custom`` entry with the gross, tax and net of one holder's coupon or redemption."""
    subject = (owed.kind, owed.series, owed.reference, owed.creditor)
    yield f"{owed.due_date} custom " + " ".join(f'"{_escape_string(part)}"' for part in subject)
    yield f'  outcome: "{_escape_string(owed.outcome)}"'
    for name, minor in (("gross", owed.amount), ("tax", owed.tax), ("net", owed.net)):
        yield f"  {name}: {names.amount(owed.currency, minor)}"


class _Names:
    """Maps account and asset ids to names in beancount's restricted alphabet."""

    def __init__(self, chain: ReceiptChain, places: dict[str, int]) -> None:
        self._places = places
        self.keys = {*chain.balances, *chain.opening()}
        for entry in chain.entries:
            self.keys.update((account, asset, part) for account, asset, part, _ in entry.postings)
        assets = sorted(
            {asset for _, asset, _ in self.keys} | {owed.currency for owed in chain.taxed}
        )
        self._commodities = _unique_names(assets, _commodity_name, _MAX_COMMODITY_LENGTH)
        self._accounts = _unique_names(sorted({account for account, _, _ in self.keys}), _account)

    def accounts(self) -> list[str]:
        """All account names, including the two equity accounts."""
        return [ISSUED, OPENING, *sorted({self.account(key) for key in self.keys})]

    def account(self, key: tuple[str, str, str]) -> str:
        """The name of (account, asset, partition), such as ``Assets:Exchange-a:Bonds:Free``."""
        account, _, partition = key
        return f"Assets:{self._accounts[account]}:{partition.capitalize()}"

    def amount(self, asset: str, minor: int) -> str:
        """Formats an amount with its commodity; currencies get their decimals."""
        return " ".join(self.parts(asset, minor))

    def parts(self, asset: str, minor: int) -> tuple[str, str]:
        """The number and the commodity name of an amount."""
        return f"{Decimal(minor).scaleb(-self._places.get(asset, 0)):f}", self._commodities[asset]

    def posting(self, key: tuple[str, str, str], delta: int) -> str:
        return f"  {self.account(key)}  {self.amount(key[1], delta)}"


def _commodity_name(asset: str) -> str:
    """A valid commodity name: capitals, digits and ``'._-``, from a letter to a letter or digit."""
    name = re.sub(r"[^A-Z0-9'._-]", "-", asset.upper())
    if not name[:1].isalpha() or name in _KEYWORDS:
        name = f"A{name}"
    return name[:_MAX_COMMODITY_LENGTH].rstrip("'._-").ljust(2, "X")


def _account(account: str) -> str:
    """A valid account name: each component has letters, digits and hyphens, and is capitalised.

    A component named like a partition gets a suffix. Otherwise the account ``a/free`` would count
    towards the free balance of ``a``.
    """
    parts = [re.sub(r"[^A-Za-z0-9-]", "-", part) for part in account.split("/")]
    parts = [part[:1].upper() + part[1:] if part[:1].isalnum() else f"X{part}" for part in parts]
    return ":".join(f"{part}-" if part in _PARTITIONS else part for part in parts)


def _unique_names(
    names: Iterable[str], convert: Callable[[str], str], longest: int | None = None
) -> dict[str, str]:
    """Maps each name to ``convert(name)``, with a numeric suffix where results collide."""
    converted: dict[str, str] = {}
    taken: set[str] = set()
    for name in names:
        word = convert(name)
        count = 1
        while word in taken:
            count += 1
            end = f"-{count}"
            # Shorten the word so that the suffix fits; without ``longest``, nothing is cut.
            word = convert(name)[: longest and longest - len(end)] + end
        taken.add(word)
        converted[name] = word
    return converted


def _escape_string(text: str) -> str:
    text = sanitise_text(text)
    return text.replace("\\", "\\\\").replace('"', '\\"')
