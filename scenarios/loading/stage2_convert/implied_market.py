"""Expands a file's top-level ``parties = ["alice", "bob"]`` into the smallest market.

The names are investors. They imply an empty genesis with a central bank, a bank that keeps the
investors' accounts, the currencies that the steps issue, and any authority that the steps or series
need. They also imply a ``duration`` (see ``implied_end``). Whatever the file states itself stays.

This happens after bases and overrides are merged, so a variant or ``--set`` that changes the steps
also changes the currencies and the end. A saved run has the long form, without ``parties``.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import Any, Final

from msgspec import inspect

from nodes.ledger.conventions.currencies import CURRENCIES, USD
from scenarios.errors import ScenarioError, ScenarioErrors, quoted
from scenarios.loading.stage1_read.stage import Read
from scenarios.loading.user_notation.amounts import amount_keys, amounts_of
from scenarios.market.genesis_merge import NOTHING
from scenarios.syntax.conversion import FAILED, Converter
from scenarios.syntax.raw import Raw, named_tables, steps_with_paths, table_at, tables
from scenarios.tables.genesis_spec import PARTY_ROLES, PartyId
from scenarios.values.money import plain_words
from scenarios.values.units import UnitError

CENTRAL_BANK: Final = "central-bank"
BANK: Final = "bank"
"""The ids of the two implied parties, which are also the names of their roles."""
_INSTITUTIONS: Final = {*PARTY_ROLES, "regulator"} - {CENTRAL_BANK, BANK, "investor", "client"}
"""The names whose bearers a user would not expect to be investors."""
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
    """Replaces the ``parties`` of one document, if it has that field, by what it implies."""

    def __init__(self, read: Read) -> None:
        """The ``steps`` must have become workloads already. Raises ``ScenarioErrors`` if
        ``parties`` itself is wrong, since every step would then report unknown parties too."""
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

        # Other workloads may run for as long as they are given, so they need a stated duration.
        kinds = (workload.get("kind") for workload in tables(document, "workload"))
        if "duration" not in document and all(kind in _STEP_KINDS for kind in kinds):
            self.implies_end = True
            document["duration"] = "1m"  # a stand-in, until the steps' times are converted
            implied.append("an end a minute after the last step or fault")


def _conflicts(read: Read) -> Iterator[ScenarioError]:
    """Report the fields beside which ``parties`` can't stand. A variant of a file with ``parties``
    may add to ``genesis.parties``, as the variant of any other file may."""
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
    """The id and role of each institution that steps or series need, unless a variant has one."""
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
    """Add the implied parties and the investors. A variant's entries keep their places, so that
    errors in them have the right paths."""
    stated = {party["id"]: party for party in named_tables(genesis, "parties")}
    roles = {CENTRAL_BANK: CENTRAL_BANK, BANK: BANK} | authorities
    implied = {id_: {"id": id_, "role": role} for id_, role in roles.items()}
    for name in names:
        implied.setdefault(name, {"id": name, "role": "investor", "custodian": BANK})
    for id_, party in implied.items():
        if id_ not in stated:
            genesis.setdefault("parties", []).append(party)
        elif stated[id_].get("role", party["role"]) == party["role"]:
            stated[id_].update(party | stated[id_])


def _currencies_in_verbs(document: Raw) -> Iterator[tuple[str, str]]:
    """Yield the path and the ISO currency of each amount in a verb that names one."""
    amounts = amounts_of(document)
    for path, step in steps_with_paths(document):
        for key in amount_keys(step):
            with suppress(UnitError):  # Conversion reports it.
                words = plain_words(amounts.plain(step[key]))
                if words and words[1] in CURRENCIES and not amounts.is_series(words[1]):
                    yield f"{path}.{key}", words[1]
