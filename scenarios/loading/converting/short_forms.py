"""Rewrites the short forms of a hand-written scenario file into the long forms that a run uses.

- A top-level list of ``steps`` is split into two workloads. Its *verbs* (high-level actions such as
  ``pay``) go into a ``verbs`` workload, and its plain transactions into a ``script`` workload.
- A ``balance`` on a party becomes a cash account of that party.
- A *series* (one issue of a bond or commodity) gets defaults for the terms that it omits.

A *path* names a value in the document, as ``workload[2].steps[0]`` does. Rewriting changes paths,
so the original ones are remembered, and errors point to what the user wrote.
"""

import re
from collections.abc import Callable, Collection
from pathlib import Path
from typing import Any, Final

from msgspec.structs import replace

from nodes.ledger.conventions.currencies import TOKEN_PREFIX, decimal_places_of
from nodes.ledger.values.records import EXCHANGE, MINISTRY
from scenarios.errors import ScenarioError, typo_hint, unknown
from scenarios.faults import FAULTS
from scenarios.loading.reading.phase import Read
from scenarios.loading.reading.sources import Source
from scenarios.market.genesis import first_business_day
from scenarios.market.genesis_merge import (
    by_key,
    holders_only_in_balances,
    holders_without_account,
    merged_genesis,
)
from scenarios.market.genesis_series import default_issue_date
from scenarios.market.raw_genesis import RawGenesis
from scenarios.plan.needed_days import opens_days
from scenarios.schema import Scenario
from scenarios.support.data_files import shipped_calendars
from scenarios.syntax.conversion import entries, is_fully_converted
from scenarios.syntax.field_remedies import EXPECTED_BALANCE
from scenarios.syntax.minor_units import token_decimals
from scenarios.syntax.raw import Raw, array_at, named_tables, tables, tables_with_paths
from scenarios.syntax.shorthands import NAMED_BY_PARTY
from scenarios.tables.genesis_spec import (
    PARTY_ROLES,
    AccountSpec,
    PartySpec,
    SeriesSpec,
    plain_role,
)
from scenarios.tables.table import ROLES
from scenarios.values.derived_ids import account_id
from scenarios.values.money import Amount, plain_words, show_amount
from scenarios.verbs.spec import VERB_NAMES
from scenarios.workload import Workload
from scenarios.workload.auction import Auction
from scenarios.workload.dvp import Dvp

_WITH_DEFAULTS: Final = ("bond", "bill", "sukuk", "commodity", "token")
"""The instruments with a default issue date and denomination. The others have national rules."""
_GUESSED_VERBS: Final = {
    **dict.fromkeys(("transfer", "send", "payment"), "pay"),
    **dict.fromkeys(("trade", "buy", "swap", "dvp"), "sell"),
    **dict.fromkeys(("mint", "deposit", "fund"), "issue"),
    **dict.fromkeys(("burn", "withdraw"), "redeem"),
}
"""Words that newcomers take for verbs, each with the verb that does the job."""
_ENTRY: Final = re.compile(r"workload\[\d+\](\.steps\[\d+\])?|genesis\.accounts\[\d+\]")


class ShortForms:
    """Rewrites one document, and remembers where each moved entry was written."""

    def __init__(self, read: Read) -> None:
        self._read: Final = read
        self._document: Final = read.document
        """The parsed TOML file, which is changed in place."""
        self._file_paths: Final[dict[str, str]] = {}
        """The present path of each moved entry -> its path in the user's file."""
        self.has_verbs = False
        self.days_implied_by = ""
        """The path of the first verb, if a workload that opens business days was added for the
        verbs."""
        self.errors: Final[list[ScenarioError]] = []

    def written_path(self, path: str) -> str:
        """Translate a path of the rewritten document to the path in the user's file. ``path`` may
        also be the text of a warning that contains a path."""
        written = _ENTRY.sub(lambda entry: self._file_paths.get(entry[0], entry[0]), path, count=1)
        return type(path)(written)  # A warning keeps its class.

    def move_steps(self) -> None:
        """Move all verbs into one new workload, and the other top-level ``steps`` into a new
        script.

        The new workloads are appended, so that the others keep their indexes and random numbers.
        """
        document = self._document
        if not isinstance(document.get("workload", []), list):
            return
        verbs: dict[str, Any] = {}
        for path, script in tables_with_paths(document, "workload"):
            if script.get("kind") == "script" and any(map(_has_verb, tables(script, "steps"))):
                rest = self._split_off_verbs(script["steps"], f"{path}.steps", verbs, _has_verb)
                script["steps"] = self._record_move(rest, path)
        steps = document.pop("steps", [])
        if not isinstance(steps, list):
            self.errors.append(ScenarioError("steps", "expected an array of tables"))
        elif rest := self._split_off_verbs(steps, "steps", verbs, _is_not_transaction):
            self._append({"kind": "script"}, rest)
        if verbs:
            self.has_verbs = True
            self._append({"kind": "verbs"}, verbs)
            if self._lacks_days(verbs):
                self._append({"kind": "days"}, {})
                self.days_implied_by = next(iter(verbs))

    def name_commodities(self) -> None:
        """Default the ``metal`` of each commodity and token from its id. Call this before amounts
        are parsed, which needs that field."""
        known = RawGenesis(self._document).merged("series")
        for series in named_tables(self._document, "genesis", "series"):
            if "metal" in known[series["id"]]:
                continue
            if series.get("instrument") == "commodity":
                series["metal"] = series["id"].lower()
            elif series.get("instrument") == "token":
                series["metal"] = TOKEN_PREFIX + series["id"]

    def _split_off_verbs(
        self, steps: list[Any], path: str, verbs: Raw, is_verb: Callable[[Any], bool]
    ) -> Raw:
        """Add the verbs among ``steps`` to ``verbs``, and return the other steps. Both dicts map a
        step's path in the file to the step."""
        others = {}
        for index, step in enumerate(steps):
            step_path = f"{path}[{index}]"
            if not is_verb(step):
                others[step_path] = step
                continue
            if not _has_verb(step):
                self.errors.append(ScenarioError(step_path, _missing_verb_message(step)))
                continue
            verbs[step_path] = step
            if "at" not in step and f"{path}[{index - 1}]" in others:
                problem = "missing; a verb that follows a plain transaction needs a time"
                self.errors.append(ScenarioError(f"{step_path}.at", problem))
        return others

    def _record_move(self, steps: Raw, workload: str) -> list[Any]:
        """Record that ``steps`` now belong to the workload at this path; return them as a list."""
        for index, path in enumerate(steps):
            self._file_paths[f"{workload}.steps[{index}]"] = path
        return list(steps.values())

    def _append(self, workload: Raw, steps: Raw) -> None:
        """Append a workload with the given ``steps`` to the document."""
        workloads = self._document.setdefault("workload", [])
        path = f"workload[{len(workloads)}]"
        self._file_paths[path] = "steps"
        if steps:
            workload["steps"] = self._record_move(steps, path)
        workloads.append(workload)

    def _lacks_days(self, verbs: Raw) -> bool:
        """Whether a verb needs an open business day, and no workload opens one. Such verbs issue
        a series, fix a price, or settle after a number of business days."""
        if opens_days(self._document):
            return False
        series = RawGenesis(self._document).series_units()
        return any(
            str(verb.get("issue")).rpartition(" ")[2] in series
            or "fix" in verb
            or str(verb.get("settle_at")).startswith(("T", "t"))
            for verb in verbs.values()
        )

    def note_origins(self, source: Source) -> None:
        """Give each verb its file and line, so that the results of a stored run can name them."""
        for place, workload in tables_with_paths(self._document, "workload"):
            if workload.get("kind") != "verbs":
                continue
            for path, verb in tables_with_paths(workload, "steps", f"{place}."):
                origin = source.located(ScenarioError(self.written_path(path), ""))
                if origin.line is not None:
                    name = Path(origin.file or source.name).name
                    verb.setdefault("origin", f"{name}, line {origin.line}")

    def complete_validators(self) -> None:
        """Fill in the role, name and city of each validator that the file gives only as a party's
        id, by copying them from that party."""
        parties = RawGenesis(self._document).merged("parties")
        listed = array_at(self._document, "genesis", "parties")
        has_all_parties = len(listed) == len(named_tables(self._document, "genesis", "parties"))
        for path, validator in tables_with_paths(self._document, "validators"):
            if not validator.pop(NAMED_BY_PARTY, False):
                continue
            party = parties.get(str(validator.get("id")))
            if party is None:
                if has_all_parties:  # Otherwise the malformed parties are the mistake.
                    self.errors.extend(unknown(path, "party", validator.get("id"), parties))
                continue
            role = plain_role(PARTY_ROLES.get(str(party.get("role")), ""))
            validator.setdefault("role", role if role in ROLES else "other")
            for key in ("name", "city"):
                if isinstance(party.get(key), str):
                    validator.setdefault(key, party[key])

    def with_long_genesis(self, scenario: Scenario, copies: Collection[str]) -> Scenario:
        """Turn the parties' balances into accounts, and fill in the default terms of each series.

        ``copies`` are the ids of series that a repeated auction generates. They get no defaults,
        because they copy their terms from the auction's first series.
        """
        genesis = scenario.genesis
        # A part that failed to convert is reported elsewhere.
        if not is_fully_converted((genesis.parties, genesis.accounts, genesis.series)):
            return scenario
        scenario = self._with_accounts(scenario)
        if not genesis.series:
            return scenario
        series = self._complete_series(scenario, copies)
        return replace(scenario, genesis=replace(scenario.genesis, series=series))

    def _with_accounts(self, scenario: Scenario) -> Scenario:
        """Give a cash account to each party that states a balance, or gets one by default.

        An exchange (role ``vasp``) that gets an account this way is also licensed by default.
        A variant can change such an account of its base in ``genesis.accounts``. ``market`` below
        is the file's genesis merged with the genesis files that it includes.
        """
        local, market = scenario.genesis, merged_genesis(scenario)
        known = {party.id: party for party in market.parties}
        accounts = dict(entries("genesis.accounts", local.accounts, AccountSpec))  # by written path
        listed = {account.id: path for path, account in accounts.items()}
        existing = {account.id for account in market.accounts} - listed.keys()
        accountless = holders_without_account(market)
        # An exchange whose only account comes from ``genesis.balances`` gets no default account,
        # but still the default licence.
        only_in_balances = holders_only_in_balances(scenario)
        parties = []
        for path, stated in entries("genesis.parties", local.parties, PartySpec):
            party, id_ = known[stated.id], account_id(stated.id, "cash")
            role = PARTY_ROLES.get(party.role or "")
            parties.append(replace(stated, balance=None))
            if stated.balance == "none":
                continue
            if role == EXCHANGE and party.licence is None and party.id in only_in_balances:
                parties[-1] = replace(parties[-1], licence="LICENSED")
            if stated.balance is None and party.id not in accountless:
                continue
            if id_ in listed and self._depth(listed[id_]) >= self._depth(f"{path}.balance"):
                # Without a balance, the party only lacks an account: this id has another owner.
                if stated.balance is not None:
                    problem = f"genesis.accounts lists {id_} too; state the balance there"
                    self.errors.append(ScenarioError(f"{path}.balance", problem))
                continue
            account = AccountSpec(id=id_, owner=party.id, balance=stated.balance)
            if id_ not in existing:
                # An exchange can subscribe only for an account that it keeps as a custodian.
                account = replace(
                    account, custodian=party.id if role == EXCHANGE else party.custodian
                )
                if role == EXCHANGE and party.licence is None:
                    parties[-1] = replace(parties[-1], licence="LICENSED")
            if id_ in listed:  # The account keeps its place, on which random payments depend.
                [account] = by_key([account], [accounts.pop(listed[id_])], "id")
            accounts[listed.get(id_, path)] = account
        for index, path in enumerate(accounts):
            self._file_paths[f"genesis.accounts[{index}]"] = path
        genesis = replace(local, parties=tuple(parties), accounts=tuple(accounts.values()))
        return self._with_single_accounts(replace(scenario, genesis=genesis))

    def _depth(self, path: str) -> int:
        """How many ``extends`` lead to the file that states ``path``; -1 for an override."""
        source = self._read.origin(path)
        return source.depth if source else -1

    def _with_single_accounts(self, scenario: Scenario) -> Scenario:
        """Make auctions and trades deliver securities to each party's cash account (``ID/cash``),
        unless the workload names an account, or one of its parties has an account ``ID/bonds``."""
        if not is_fully_converted(scenario.workload):
            return scenario
        accounts = {account.id for account in merged_genesis(scenario).accounts}
        written = tables(self._document, "workload")
        workloads: list[Workload] = []
        for workload, table in zip(scenario.workload, written, strict=True):
            if isinstance(workload, Auction | Dvp) and "securities" not in table:
                usual = (account_id(party, "bonds") for party in _traders(workload, scenario))
                if accounts.isdisjoint(usual):
                    workloads.append(replace(workload, securities="cash"))
                    continue
            workloads.append(workload)
        return replace(scenario, workload=tuple(workloads))

    def _complete_series(
        self, scenario: Scenario, copies: Collection[str]
    ) -> tuple[SeriesSpec, ...]:
        """Return the scenario's series with a default issue date, issuer's account and
        denomination, where neither the file nor an included genesis states them."""
        market = merged_genesis(scenario)
        if isinstance(market.calendar, str) and market.calendar not in shipped_calendars():
            market = replace(market, calendar=None)  # Validation reports it.
        known = {series.id: series for series in market.series}
        issuers = [party.id for party in market.parties if party.role in (MINISTRY, "ministry")]
        accounts = [account.id for account in market.accounts if account.owner in issuers]
        tokens = token_decimals(self._document.get("genesis"))
        completed = []
        for stated in scenario.genesis.series:
            series = known[stated.id]
            defaults: Raw = {}
            if series.issuer_account is None and len(accounts) == 1 and series.id not in copies:
                defaults["issuer_account"] = accounts[0]
            if series.id in copies or series.instrument not in _WITH_DEFAULTS:
                completed.append(replace(stated, **defaults))
                continue
            if series.issue_date is None:
                first_day = first_business_day(scenario, market)
                defaults["issue_date"] = default_issue_date(series, market, first_day)
            if series.denomination is None and series.instrument in ("commodity", "token"):
                defaults["denomination"] = show_amount(Amount(1, series.id))
            elif series.denomination is None:
                code = series.currency or RawGenesis(self._document).home
                defaults["denomination"] = show_amount(
                    Amount(10 ** decimal_places_of(code, tokens), code)
                )
            if len(plain_words(defaults.get("denomination", ""))) != 2:
                defaults.pop("denomination", None)  # The id or the currency is invalid.
            completed.append(replace(stated, **defaults))
        return tuple(completed)


def _traders(workload: Auction | Dvp, scenario: Scenario) -> list[str]:
    """The parties that may get securities from a workload."""
    if isinstance(workload, Dvp):
        return list(workload.between)
    if workload.dealers:
        return list(workload.dealers)
    parties = merged_genesis(scenario).parties
    return [party.id for party in parties if PARTY_ROLES.get(party.role or "") == "dealer"]


def _missing_verb_message(step: Raw) -> str:
    """Return the error message for a step without a known verb, with a hint if one is misspelt."""
    if fault := next((key for key in step if key in FAULTS or key == "fault"), None):
        example = 'faults = ["crash node=leader at=2s for=10s"]'
        what = "this" if fault == "fault" else fault
        return f"{what} is a fault, not a step; list it at the top level, as in {example}"
    if step.keys() & {"expect", "balance"}:
        return f"an expectation is not a step; {EXPECTED_BALANCE}"
    if step.keys() & {"wait", "sleep"} and step.keys() <= {"wait", "sleep", "at"}:
        return 'a pause is not a step; give the next step its time, like at = "5s"'
    if guess := next((key for key in step if key in _GUESSED_VERBS), None):
        return f"the step has no verb; in place of {guess}, write {_GUESSED_VERBS[guess]}"
    hints = (typo_hint(key, VERB_NAMES) for key in step)
    hint = next(filter(None, hints), ".")
    return (
        f"the step has no verb{hint} The verbs are {', '.join(VERB_NAMES)}; "
        'for other transactions, use a workload of kind = "script"'
    )


def _is_not_transaction(step: Any) -> bool:
    """Whether a step is not a plain transaction, which would have the key ``tx`` or ``body``."""
    return isinstance(step, dict) and "tx" not in step and "body" not in step


def _has_verb(step: Any) -> bool:
    return _is_not_transaction(step) and not step.keys().isdisjoint(VERB_NAMES)
