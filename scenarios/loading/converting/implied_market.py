"""Expands a file's top-level ``parties = ["alice", "bob"]`` into the smallest market.

The listed names become investors. The *genesis* (the ledger's initial state) then includes no
shipped market. It gets a central bank, a bank that keeps the investors' accounts, the currencies
that the file's *steps* (actions such as ``pay``) issue, and any authority that the steps or
securities need. The list also implies a ``duration`` (see ``implied_end``). Values that the file
states are kept.

A *variant* is a file that ``extends`` another, its *base*. The list is expanded after the bases and
the ``--set`` overrides have been merged, so a variant that changes the steps also changes the
currencies and the duration. A saved run has the expanded form, without ``parties``.
"""

from collections.abc import Iterator
from contextlib import suppress
from typing import Any, Final

from msgspec import inspect

from nodes.ledger.conventions.currencies import CURRENCIES, USD
from scenarios.errors import ScenarioError, ScenarioErrors, quoted
from scenarios.loading.reading.phase import Read
from scenarios.loading.user_notation.amounts import amount_keys, amounts_of
from scenarios.loading.user_notation.default_times import is_steady
from scenarios.market.genesis_merge import NOTHING
from scenarios.syntax.conversion import FAILED, Converter
from scenarios.syntax.raw import Raw, named_tables, steps_with_paths, table_at, tables
from scenarios.tables.genesis_spec import PARTY_ROLES, PartyId
from scenarios.values.money import plain_words
from scenarios.values.units import UnitError

CENTRAL_BANK_ID: Final = "central-bank"
BANK: Final = "bank"
"""The ids of the two implied parties, which are also the names of their roles."""
_INSTITUTIONS: Final = {*PARTY_ROLES, "regulator"} - {CENTRAL_BANK_ID, BANK, "investor", "client"}
"""Names that suggest an institution. ``parties`` refuses them, as they would become investors."""
_REGULATORS_VERBS: Final = ("seize", "halt", "resume", "license", "suspend", "revoke")
"""The verbs that need the signature of a party with the role ``licensor``."""
_STEP_KINDS: Final = ("verbs", "script", "days")
"""The kinds of workload that consist of steps, or only open the business days for them."""
_LONG_FORM: Final = (
    'remove parties, and write tables in genesis.parties, like { id = "bank", role = "bank" } '
    'and { id = "ann", role = "investor", custodian = "bank" }'
)
_WHOLE_MARKET: Final = (
    f'{_LONG_FORM}. Also add a "central-bank", and state genesis.include = "none", '
    "genesis.currencies and duration"
)


class ImpliedMarket:
    """Expands the field ``parties`` of a parsed file in place, if the file has that field."""

    def __init__(self, read: Read) -> None:
        """The file's top-level ``steps`` must already have been turned into workloads.

        Raises ``ScenarioErrors`` at once if ``parties`` itself is wrong, since every step would
        otherwise report unknown parties too. Other errors are collected in ``errors``.
        """
        self.errors: Final[list[ScenarioError]] = []
        self.implies_end = False
        """Whether the loader must still work out the ``duration``."""
        document = read.document
        if "parties" not in document:
            return
        if errors := [*_conflicts(read)] or [*_name_problems(document["parties"])]:
            raise ScenarioErrors(read.request.name, (_with_line(read, error) for error in errors))

        genesis = document.setdefault("genesis", {})
        genesis["include"] = NOTHING
        authorities = _needed_authorities(document)
        _add_parties(genesis, document.pop("parties"), authorities)
        implied = document["implied"] = ["a central bank", "a bank that keeps the investors"]
        implied += (f"a {id_}" for id_ in authorities)

        if "currencies" not in genesis:
            genesis["currencies"] = []  # No default currency may decide what "Rs" means.
            amounts = list(_currencies_in_verbs(document))
            issued = dict.fromkeys(code for path, code in amounts if path.endswith(".issue"))
            # A test or the dashboard may issue money later, so a file without issues gets dollars.
            genesis["currencies"] = list(issued) or [USD]
            implied += genesis["currencies"]
            for path, code in amounts:
                if code not in genesis["currencies"]:
                    remedy = f'add one like {{ issue = "100 {code}", to = "NAME" }}'
                    self.errors.append(ScenarioError(path, f"no step issues {code}; {remedy}"))

        if "duration" not in document and all(map(_has_own_end, tables(document, "workload"))):
            self.implies_end = True
            document["duration"] = "1m"  # a stand-in, until the steps' times are converted
            implied.append("an end a minute after the last step or fault")


def _has_own_end(workload: Raw) -> bool:
    """Whether a workload ends by itself. Others run for as long as they are given, so they need a
    stated duration."""
    if is_steady(workload):
        return "stop" in workload or "stages" in workload
    return workload.get("kind") in _STEP_KINDS


def _conflicts(read: Read) -> Iterator[ScenarioError]:
    """Yield an error if ``parties`` conflicts with another field, a base or the file's schema.

    Only the root of a chain of ``extends`` may have ``parties``. Its variants may still add entries
    to ``genesis.parties``.
    """
    *variants, root = (read.source, *read.source.bases())
    genesis = read.document.get("genesis", {})
    if "parties" in table_at(root.document, "genesis") and not variants:
        yield ScenarioError("parties", f"genesis.parties lists the parties too; {_WHOLE_MARKET}")
    elif "parties" not in root.document or any("parties" in file.top_level for file in variants):
        yield ScenarioError("parties", f"it starts a new market, unlike extends; {_LONG_FORM}")
    elif not isinstance(genesis, dict):
        yield ScenarioError("genesis", f"expected a table, got {quoted(genesis)}")
    elif genesis.get("include", NOTHING) != NOTHING:
        yield ScenarioError("parties", f"it starts a new market, unlike include; {_LONG_FORM}")
    elif not isinstance(genesis.get("parties", []), list):
        yield ScenarioError("genesis.parties", "expected tables, to add to the base's parties")
    elif (schema := read.meanings_of(root).version) < 6:
        yield ScenarioError("parties", f"it needs schema 6, but the file has schema {schema}")


def _name_problems(names: Any) -> Iterator[ScenarioError]:
    """Yield the errors in the value of ``parties``, which must list distinct ids of investors."""
    if not isinstance(names, list) or any(isinstance(name, dict) for name in names):
        remedy = "tables and data files belong in genesis.parties"
        yield ScenarioError("parties", f'expected names, like ["alice", "bob"]; {remedy}')
        return
    converter, id_type = Converter({}), inspect.type_info(PartyId)
    first_paths: dict[str, str] = {}
    for index, name in enumerate(names):
        path = f"parties[{index}]"
        if converter.value(id_type, name, path) is FAILED:
            yield converter.errors[-1]
        elif name in _INSTITUTIONS:
            yield ScenarioError(
                path, f'this list has only investors, not "{name}"; {_WHOLE_MARKET}'
            )
        elif first_paths.setdefault(name, path) != path:
            yield ScenarioError(path, f'duplicate id "{name}"; {first_paths[name]} also has it')


def _with_line(read: Read, error: ScenarioError) -> ScenarioError:
    return read.source.located(error) if read.origin(error.path) else error


def _needed_authorities(document: Raw) -> dict[str, str]:
    """Id -> role of each authority that the steps or the securities (*series*) need. A role that a
    party in ``genesis.parties`` already has is left out."""
    needed = {}
    steps = (step for _, step in steps_with_paths(document))
    if any(step.get("by") == "regulator" or step.keys() & _REGULATORS_VERBS for step in steps):
        needed["regulator"] = "licensor"
    if document["genesis"].get("series"):
        needed["ministry"] = "ministry"
    series = named_tables(document["genesis"], "series")
    if any(table.get("instrument") == "commodity" for table in series):
        needed["vault"] = "vault"
    stated = [party.get("role") for party in named_tables(document["genesis"], "parties")]
    return {id_: role for id_, role in needed.items() if role not in stated}


def _add_parties(genesis: Raw, names: list[str], authorities: dict[str, str]) -> None:
    """Add the implied parties and the investors to ``genesis.parties``.

    A party that a variant already lists there only gets its missing fields. It keeps its index, so
    that an error about it has the path that the user wrote.
    """
    stated = {party["id"]: party for party in named_tables(genesis, "parties")}
    roles = {CENTRAL_BANK_ID: CENTRAL_BANK_ID, BANK: BANK} | authorities
    implied = {id_: {"id": id_, "role": role} for id_, role in roles.items()}
    for name in names:
        implied.setdefault(name, {"id": name, "role": "investor", "custodian": BANK})
    for id_, party in implied.items():
        if id_ not in stated:
            genesis.setdefault("parties", []).append(party)
        elif stated[id_].get("role", party["role"]) == party["role"]:
            stated[id_].update(party | stated[id_])


def _currencies_in_verbs(document: Raw) -> Iterator[tuple[str, str]]:
    """Yield (path, currency) for each amount in a step that is written with an ISO currency."""
    amounts = amounts_of(document)
    for path, step in steps_with_paths(document):
        for key in amount_keys(step):
            with suppress(UnitError):  # Conversion reports it.
                words = plain_words(amounts.plain(step[key]))
                if words and words[1] in CURRENCIES and not amounts.is_series(words[1]):
                    yield f"{path}.{key}", words[1]
