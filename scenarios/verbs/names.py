"""Resolves the amounts, parties and accounts that a verb names.

A *verb* is one action in a scenario, such as ``{ pay = "10 USD", from = "ann", to = "bob" }``. The
ledger needs account ids and minor units, so ``Names`` turns ``ann`` into ``ann/cash`` and "10 USD"
into 1,000 cents. A party's name stands for its *usual* account for the asset. A *move* (an
investor's change of custodian) makes it stand for the new account.
"""

from bisect import bisect_left, bisect_right, insort
from collections import defaultdict
from collections.abc import Iterable
from operator import attrgetter
from typing import Final

from nodes.ledger.conventions.currencies import CURRENCIES, commodity_unit
from nodes.ledger.genesis import Genesis
from nodes.ledger.request_checks.access import access_row_for
from nodes.ledger.transactions import TYPES, Money
from nodes.ledger.values.bodies import OneLeg
from nodes.ledger.values.records import EXCHANGE, MAX_AMOUNT, Account, Role, Series
from scenarios.errors import did_you_mean, quoted
from scenarios.support.short_lists import join_capped
from scenarios.syntax.party_names import name_key
from scenarios.tables.genesis_spec import plain_role
from scenarios.values.derived_ids import account_id, opening_ids
from scenarios.values.money import resolve_amount, unknown_asset_hint
from scenarios.values.units import UnitError
from scenarios.verbs.custody import Custody, Move
from scenarios.verbs.spec import NoUsualAccount, Verb, VerbError

_TIME: Final = attrgetter("at_us")
MAX_COMPARED: Final = 100_000
"""Unknown names get no more hints once they have been compared with this many known ones in all.
Otherwise a large market with many wrong names would take hours to be refused."""


class UnknownName(VerbError):
    """A verb names a party or an account that doesn't exist at its time."""

    def __init__(self, field: str, name: str, hint: str) -> None:
        super().__init__(field, f"there is no party or account {quoted(name)}{hint}")
        self.name: Final = name


class Names:
    """The parties, accounts and assets of the genesis, and those that the plan adds later.

    Methods that take a ``field`` raise ``VerbError`` for that field of the verb.
    """

    def __init__(self, genesis: Genesis, later_series: Iterable[Series] = ()) -> None:
        self.series: Final = {series.id: series for series in (*genesis.series, *later_series)}
        self.roles: Final = {party.id: party.role for party in genesis.parties}
        self._unindexed: Final = {party.id: party.name for party in genesis.parties}
        """Party -> its display name, until ``id_of`` needs it. Most plans use only ids."""
        self._ids_by_name: Final[dict[str, list[str]]] = defaultdict(list)
        """The ``name_key`` of a display name -> the parties that have it."""
        self._compared = 0
        """The number of known names that were searched for hints."""
        self._first_custodians: Final = {party.id: party.custodian for party in genesis.parties}
        self.currencies: Final = genesis.currencies
        self._accounts: Final = {account.id: account for account in genesis.accounts}
        self.account_ids: Final = set(self._accounts)
        """The ids of all accounts that exist or are planned, even if no verb can name them."""
        self._funded: Final = {(balance.account, balance.asset) for balance in genesis.balances}
        self._owned: Final[dict[str, list[str]]] = {party: [] for party in self.roles}
        """Party -> the accounts that its name may stand for."""
        for account in genesis.accounts:
            self._owned[account.owner].append(account.id)
        tokens = (code for code in genesis.currencies if code not in CURRENCIES)
        self.tokens: Final = dict.fromkeys(tokens, 0) | dict(genesis.decimals)
        """Currency -> its decimals, for currencies that chainsim doesn't know or that state
        them."""
        self.units: Final = {
            id_: commodity_unit(series.metal, series.unit) or series.currency
            for id_, series in self.series.items()
        }
        """Series -> the unit of its amounts: a weight, or the currency of its face value."""
        self.joins_us: Final[dict[str, int]] = {}
        """For each party outside genesis, the planned time of its first registration."""
        self.keyless: Final[set[str]] = set()
        """The parties that were registered with a key that the run doesn't have."""
        self._new_accounts: Final[dict[str, list[str]]] = {}
        """For each account outside genesis, the parties that are planned to open it."""
        self._early_accounts: Final[dict[str, list[tuple[str, str]]]] = {}
        """Owner -> (account id, opener), for accounts that were planned before their owner was."""
        self._all_accounts: Final[dict[str, list[str]]] = defaultdict(list)
        """Owner -> its accounts, except those that moves open."""
        for account in genesis.accounts:
            self._all_accounts[account.owner].append(account.id)
        self._moves: Final[dict[str, list[Move]]] = defaultdict(list)
        """Investor -> its moves, in order of time. The key "" has the moves of whole firms."""
        self.move_count = 0
        self._custodies: Final[dict[str, Custody]] = {}
        """Investor -> the last result of ``custody``, as a cache."""
        self.at_us = 0
        """The time for which an investor's name is resolved."""

    def is_taken(self, name: str) -> bool:
        return name in self.roles or name in self._accounts or name in self.series

    def add_party(self, id_: str, role: Role, at_us: int, *, can_sign: bool, name: str) -> None:
        """Learn of a party that is registered during the run."""
        if id_ in self.joins_us:
            self.joins_us[id_] = min(at_us, self.joins_us[id_])
        elif id_ not in self.roles and id_ not in self._accounts:
            self.roles[id_] = role
            self._unindexed[id_] = name
            self.joins_us[id_] = at_us
            self._owned[id_] = []
            if not can_sign:
                self.keyless.add(id_)
            # Scripts are planned before verbs, so their accounts may precede an `onboard`.
            for account, opened_by in self._early_accounts.pop(id_, ()):
                self._note_opening(account, id_, opened_by)

    def add_account(self, id_: str, owner: str, opened_by: str) -> None:
        """Learn of an account that is opened during the run. A party's name comes to stand for it
        only if the party had no account, so that opening another never diverts its payments."""
        self.account_ids.add(id_)
        if owner not in self.roles:
            self._early_accounts.setdefault(owner, []).append((id_, opened_by))
            return
        self._note_opening(id_, owner, opened_by)
        is_its_own = id_ in self._accounts and self._accounts[id_].owner == owner
        if is_its_own and not self._owned[owner]:
            self._owned[owner].append(id_)

    def _note_opening(self, id_: str, owner: str, opened_by: str) -> None:
        if id_ in self._new_accounts:
            self._new_accounts[id_].append(opened_by)
        elif id_ not in self._accounts and id_ not in self.roles:
            custodian = "" if opened_by == owner else opened_by
            self._accounts[id_] = Account(id=id_, owner=owner, custodian=custodian)
            self._new_accounts[id_] = [opened_by]
            self._all_accounts[owner].append(id_)

    def add_move(self, move: Move) -> None:
        subject = move.subject if self.roles[move.subject] == "investor" else ""
        insort(self._moves[subject], move)
        self.move_count += 1

    def moves(self, party: str, at_us: int) -> list[Move]:
        """The moves up to a time that may concern a party, in their order."""
        joins_us = self.joins_us.get(party, 0)
        due: list[Move] = []
        for planned in (self._moves.get("", []), self._moves.get(party, [])):
            first = bisect_left(planned, joins_us, key=_TIME)
            due += planned[first : bisect_right(planned, at_us, key=_TIME)]
        return sorted(due)

    def home(self, party: str, at_us: int) -> str:
        """The account to which an investor has moved by ``at_us``; empty if it has not moved."""
        return self.custody(party, self.moves(party, at_us)).home if self._moves else ""

    def custody(self, party: str, moves: list[Move]) -> Custody:
        """An investor's accounts after some moves. The next call may mutate the returned object."""
        if self.roles.get(party) != "investor":
            return Custody(party, {})
        own = {id_: min(self.custodians_of(id_)) for id_ in self._all_accounts[party]}
        custody = self._custodies.get(party)
        # Usually ``moves`` extends the list of the last call, so only the new ones are applied. If
        # a workload has planned a move out of order, start again.
        if custody is None or custody.own != own or custody.moves != moves[: len(custody.moves)]:
            custody = self._custodies[party] = Custody(party, own)
        for move in moves[len(custody.moves) :]:
            if id_ := custody.apply(move):
                self.account_ids.add(id_)
                self._accounts.setdefault(id_, Account(id=id_, owner=party, custodian=move.to))
        return custody

    def custodian(self, party: str) -> str:
        """The firm that has an investor as its customer at ``at_us``; empty for other parties."""
        if home := self.home(party, self.at_us):
            return self._accounts[home].custodian
        accounts = (self._accounts[id_] for id_ in self._owned[party])
        opener = next((account.custodian for account in accounts), "")
        return self._first_custodians.get(party, opener)

    def keepers(self, account: Account) -> tuple[str, ...]:
        """An account's custodian, or else its owner. There are several if several parties try to
        open the account, since the plan can't know which one succeeds."""
        openers = self._new_accounts.get(account.id, [account.custodian or account.owner])
        return tuple(dict.fromkeys(openers))

    def may_lack_account(self, party: str) -> bool:
        """Whether a party has no account, or only an ``ID/cash`` whose opening may have failed."""
        usual = next(opening_ids(party, party, "cash"), "")
        return all(id_ == usual and id_ in self._new_accounts for id_ in self._owned[party])

    def money(self, text: str, field: str) -> Money:
        """Parse an amount such as "10.50 USD". Other notations were rewritten to this one when the
        scenario was loaded."""
        try:
            amount = resolve_amount(text, self.tokens, self.units)
        except UnitError as error:
            raise VerbError(field, f"{error}, got {quoted(text)}") from None
        if amount.asset not in self.currencies and amount.asset not in self.series:
            hint = unknown_asset_hint(amount.asset, [*self.currencies, *self.series])
            raise VerbError(field, f"unknown currency or series {quoted(amount.asset)}{hint}")
        is_empty_vault = field == "attest" and amount.minor == 0
        if not (0 < amount.minor <= MAX_AMOUNT or is_empty_vault):
            raise VerbError(field, "expected an amount above zero, of at most 10^17 minor units")
        return Money(amount.asset, amount.minor)

    def id_of(self, name: str, field: str = "") -> str:
        """The id of the party with this display name. An id or an unknown word stays as it is."""
        if name in self.roles or name in self.account_ids or not (key := name_key(name)):
            return name
        for id_, shown in self._unindexed.items():
            self._ids_by_name[name_key(shown)].append(id_)
        self._unindexed.clear()
        ids = self._ids_by_name.get(key, [])
        if len(ids) > 1:
            raise VerbError(field, f"{quoted(name)} names {' and '.join(ids)}; give one id")
        return ids[0] if ids else name

    def owner(self, name: str, field: str) -> str:
        """The party with this id, or the owner of the account with this id."""
        if name in self.roles:
            return name
        if name not in self._accounts:
            raise UnknownName(field, name, self._hint(name, field))
        return self._accounts[name].owner

    def _hint(self, unknown: str, field: str) -> str:
        """The end of the error about an unknown party or account."""
        if self._compared > MAX_COMPARED:
            return ""
        known = self._accounts if "/" in unknown else self.roles
        self._compared += len(known)
        return did_you_mean(self.id_of(unknown, field), known)

    def account(self, name: str, asset: str, field: str, sends: str = "") -> Account:
        """The account with this id, or the usual account for ``asset`` of the party with this id.
        ``sends`` is the type of transaction that the owner must send; it only refines an error."""
        if self.owner(name, field) != name:
            return self._accounts[name]
        if home := self.home(name, self.at_us):
            return self._accounts[home]
        owned = self._owned[name]
        if not owned and sends and access_row_for(sends, self.roles[name]) is None:
            # An account would not help, because the ledger would then refuse the role.
            problem = f"the role {plain_role(self.roles[name])} may not send {sends}"
            raise VerbError(field, f'"{name}" has no account, and {problem}; name another party')
        if not owned and name in self.joins_us:
            remedy = "; `license` opens an exchange's" if self.roles[name] == EXCHANGE else ""
            raise VerbError(field, f'"{name}" has no account{remedy}')
        if not owned:
            remedy = "give the party `balance = []` in genesis.parties"
            raise VerbError(field, f'"{name}" has no account; {remedy}')
        funded = [id_ for id_ in owned if (id_, asset) in self._funded]
        # Prefer NAME/bonds for a series, then the only account with an opening balance of the
        # asset, then NAME/cash. An exchange's funded account may hold its clients' assets, not its
        # own.
        candidates = [account_id(name, "bonds")] if asset in self.series else []
        if len(funded) == 1:
            candidates += funded
        for id_ in (*candidates, account_id(name, "cash")):
            if id_ in owned:
                return self._accounts[id_]
        if len(owned) > 1:
            message = f'"{name}" has several accounts; name one, like "{owned[0]}"'
            raise NoUsualAccount(field, message)
        return self._accounts[owned[0]]

    def balance_account(self, name: str, asset: str, at_us: int) -> str:
        """The id of the account whose balance ``name`` asks for at ``at_us``. If ``name`` is the id
        of both an account and a party, it means the account here, but the party in a verb."""
        name = self.id_of(name)
        if name in self.account_ids or name not in self.roles:
            return name
        self.at_us = at_us
        return self.account(name, asset, "").id

    def stated_account(self, id_: str, owner: str, field: str) -> Account:
        """The account with this id, which must belong to ``owner``. A party's name won't do."""
        owned = [*self._all_accounts[owner]]
        owned += self.custody(owner, self.moves(owner, self.at_us)).custodians
        if id_ in owned:
            return self._accounts[id_]
        if id_ in self.roles:
            problem = f"{quoted(id_)} is a party"
        elif id_ not in self._accounts:
            problem = f"there is no account {quoted(id_)}"
        elif self._accounts[id_].owner == owner:
            problem = f"{quoted(id_)} is opened only by a later move"
        else:
            problem = f"{quoted(id_)} belongs to {self._accounts[id_].owner}"
        known = join_capped(dict.fromkeys(owned))
        raise VerbError(field, f"{problem}; name one of the accounts of {owner}: {known}")

    def usual_cash_account(self, name: str, currency: str, field: str) -> Account:
        """The named account if it has an opening balance in ``currency``; otherwise its owner's
        usual account for that currency."""
        is_funded = (name, currency) in self._funded
        return self.account(name if is_funded else self.owner(name, field), currency, field)

    def cash_account_beside(self, name: str, currency: str) -> Account | None:
        """The cash account that belongs to the securities account ``name``: its ``cash_account``,
        or else one of the same owner and custodian with an opening balance in ``currency``."""
        named = self._accounts[name]
        if named.cash_account:
            return self._accounts[named.cash_account]
        for id_ in self._owned[named.owner]:
            if (id_, currency) in self._funded and self.share_custodian(name, id_):
                return self._accounts[id_]
        return None

    def share_custodian(self, first: str, second: str) -> bool:
        return not self.custodians_of(first).isdisjoint(self.custodians_of(second))

    def accounts_of(self, party: str) -> list[str]:
        return [account.id for account in self._accounts.values() if account.owner == party]

    def custodians_of(self, id_: str) -> set[str]:
        # If an account names no custodian, its owner's custodian counts.
        keepers = self.keepers(self._accounts[id_])
        return {self._first_custodians.get(keeper) or keeper for keeper in keepers}

    def with_role(self, role: str) -> str:
        """The first party with a ledger role."""
        for party, party_role in self.roles.items():
            if party_role == role:
                return party
        needed = f'a party with role = "{plain_role(role)}"'
        raise VerbError("", f"this verb needs {needed}; add one to genesis.parties")

    def payment[Payment: OneLeg](self, verb: Verb, body: type[Payment]) -> tuple[str, Payment]:
        """The sender and the transaction of a verb that transfers its amount from ``from`` to
        ``to``. ``body`` is the class of that transaction."""
        money = self.money(verb.subject, verb.kind)
        source = self.account(str(verb.from_), money.asset, "from", TYPES[body])
        target = self.account(str(verb.to), money.asset, "to")
        return source.owner, body(source=source.id, target=target.id, amount=money)
