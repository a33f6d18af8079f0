"""Loads the contracts of a scenario, and reads calls such as ``escrow.lock(amount="5 USD")``.

Settings and arguments are read by their annotations (``contract_values``). So a mistake is an error
of the file, and the ledger gets only exact values.
"""

import inspect
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any, Final, get_origin

import msgspec

from consensus.declaring.lookup import import_named, is_withheld
from consensus.errors import ConfigurationError
from nodes.ledger.contracts.contract import Contract
from nodes.ledger.contracts.program import (
    ContractProgram,
    argument_fields,
    arguments_type,
    marked_methods,
    setting_types,
)
from nodes.ledger.contracts.reading import LedgerReader
from nodes.ledger.contracts.row_format import with_sorted_sets
from nodes.ledger.contracts.tables import Table
from nodes.ledger.genesis import Genesis
from nodes.ledger.programs import PROGRAMS
from nodes.ledger.settlement.contract_calls import MAX_ARGUMENTS_LENGTH, ContractCall
from nodes.ledger.values.contract_records import DeployedContract
from scenarios.errors import ScenarioError, quoted, typo_hint
from scenarios.plan.contract_values import read_value
from scenarios.verbs.call_text import parse_call
from scenarios.verbs.names import Names
from scenarios.verbs.spec import VerbError

_HOOKS: Final = {
    "on_day": "self",
    "on_hold_ended": "self, hold, amount",
    "on_transfer": "self, giver, taker, amount",
}
"""The parameters of each method that the ledger calls."""
_FREE_NAMES: Final = frozenset({*vars(LedgerReader), "mint", "burn", "resize"})
"""Methods of ``Contract`` whose names are also natural for a call or a figure, which may take them.
The contract then reaches our method as in ``super().supply(series)``."""


def load_program(deployed: DeployedContract, names: Names) -> ContractProgram:
    """Import a contract, and let the ledgers of this process run it. Raises ``VerbError``, whose
    field is ``code`` or a setting."""
    kind = contract_class(deployed.code)
    types, stated = setting_types(kind), msgspec.json.decode(deployed.settings)
    for name, hint in types.items():
        if Table in (hint, get_origin(hint)):
            raise VerbError(name, f"a table is assigned in the class, like `{name} = Table(Money)`")
    required = [name for name in types if not _has_default(kind, name)]
    settings = _typed_values(stated, types, required, names, "setting")
    program = PROGRAMS[deployed] = ContractProgram(kind, deployed.id, settings)
    return program


def _has_default(kind: type[Contract], setting: str) -> bool:
    """Whether the author gave a setting a value. It may share its name with a method of ours."""
    return any(setting in vars(base) for base in kind.__mro__ if base not in Contract.__mro__)


def load_programs(genesis: Genesis) -> dict[str, ContractProgram]:
    """Load the contracts of a valid scenario, apart from those whose code is withheld."""
    names = Names(genesis)
    allowed = (each for each in genesis.contracts or () if not is_withheld(each.code))
    return {deployed.id: load_program(deployed, names) for deployed in allowed}


def contract_problems(genesis: Genesis) -> Iterator[ScenarioError]:
    """Report the contracts that can't be imported, and their wrong settings."""
    names = Names(genesis)
    for deployed in genesis.contracts or ():
        path = f"contracts.{deployed.id}"
        if not deployed.id.isidentifier():
            yield ScenarioError(path, "expected a name of letters, digits and _, like my_escrow")
        elif genesis.rules_version < ContractCall.SINCE:
            needed = f"contracts need rules version {ContractCall.SINCE}"
            yield ScenarioError(path, f"{needed}; set genesis.rules_version to that, or schema = 6")
        elif not is_withheld(deployed.code):
            try:
                load_program(deployed, names)
            except VerbError as error:
                yield ScenarioError(f"{path}.{error.field}", str(error))


def contract_class(code: str) -> type[Contract]:
    """Import and validate the class ``module:Class``. Raises ``VerbError``."""
    if ":" not in code:
        raise VerbError("code", 'expected the class of the contract, like code = "escrow:Escrow"')
    try:
        kind = import_named(code, "contract")
    except ConfigurationError as error:
        raise VerbError("code", f"{error}{_advice(error.__cause__)}") from None
    if not (isinstance(kind, type) and issubclass(kind, Contract)):
        raise VerbError("code", f"{code} is not a subclass of chainsim.contracts.Contract")
    has_hook = any(getattr(kind, name) is not getattr(Contract, name) for name in _HOOKS)
    if not (marked_methods(kind, "call") or has_hook):
        raise VerbError("code", f"{code} has no method with @call")
    if kind.__init__ is not Contract.__init__:
        from nodes.ledger.contracts.guesses import SETTINGS_AND_TABLES

        raise VerbError("code", f"{code} can't have __init__; {SETTINGS_AND_TABLES}")
    for name in dir(kind):
        if name.startswith("on_") and not hasattr(Contract, name):
            hint = typo_hint(name, list(_HOOKS))
            raise VerbError("code", f"{code} has {name}, which chainsim never calls{hint}")
    for role in ("call", "invariant", "figure"):
        for name in marked_methods(kind, role):
            if hasattr(Contract, name) and name not in _FREE_NAMES:
                raise VerbError("code", f"the {role} {name} hides self.{name}; rename it")
    _check_signatures(kind, code)
    try:
        setting_types(kind)
        for method in marked_methods(kind, "call"):
            msgspec.json.Decoder(arguments_type(kind, method))
    except (NameError, TypeError, RecursionError) as error:
        problem = f"can't read the annotations of {code}: {error}{_advice(error)}"
        raise VerbError("code", problem) from None
    return kind


def _advice(error: BaseException | None) -> str:
    from nodes.ledger.contracts.guesses import advice_on_guess

    return advice_on_guess(error)


def _check_signatures(kind: type[Contract], code: str) -> None:
    """Raise ``VerbError`` for a method whose call would fail, or return, before its first line."""
    asked = (*marked_methods(kind, "invariant"), *marked_methods(kind, "figure"))
    parameters = dict.fromkeys(asked, "self") | _HOOKS
    for name in (*marked_methods(kind, "call"), *parameters):
        method = getattr(kind, name)
        is_deferred = inspect.isgeneratorfunction(method) or inspect.iscoroutinefunction(method)
        if is_deferred or not inspect.isfunction(method):
            raise VerbError("code", f"{name} of {code} must be a method without yield or async")
        if name in parameters:
            try:
                inspect.signature(method).bind(*parameters[name].split())
            except TypeError:
                raise VerbError("code", f"{code} must define {name}({parameters[name]})") from None


class CallReader:
    """Turns the calls of a scenario into transactions."""

    def __init__(self, genesis: Genesis) -> None:
        self._deployed: Final = {deployed.id: deployed for deployed in genesis.contracts or ()}
        self._classes: Final[dict[str, type[Contract] | None]] = {}

    def __call__(self, text: str, names: Names) -> ContractCall:
        """Read a call. Raises ``VerbError`` for the field ``call``."""
        id_, method, typed = parse_call(text)
        if id_ not in self._deployed:
            hint = typo_hint(id_, list(self._deployed)) or f"; add [contracts.{id_}] with its code"
            raise VerbError("call", f"there is no contract {quoted(id_)}{hint}")
        if kind := self._class(id_):
            typed = _typed_arguments(kind, id_, method, typed, names)
        # The arguments keep their order, so that outputs can show the call as it was written.
        try:
            arguments = msgspec.json.encode(with_sorted_sets(typed), enc_hook=str).decode()
        except UnicodeEncodeError as error:
            problem = f"{error.object[error.start]!a} is half of a character; write the whole one"
            raise VerbError("call", f"{id_}.{method}: {problem}") from None
        if len(arguments) > MAX_ARGUMENTS_LENGTH:
            problem = f"the arguments may have at most {MAX_ARGUMENTS_LENGTH:,} characters"
            raise VerbError("call", problem)
        return ContractCall(contract=id_, method=method, arguments=arguments)

    def _class(self, id_: str) -> type[Contract] | None:
        """A contract's class; None while a stored run is read, or if ``contract_problems`` reports
        it. Such a plan is never executed."""
        if id_ not in self._classes:
            self._classes[id_] = None
            with suppress(VerbError):
                self._classes[id_] = contract_class(self._deployed[id_].code)
        return self._classes[id_]


def _typed_arguments(
    kind: type[Contract], id_: str, method: str, stated: Mapping[str, object], names: Names
) -> dict[str, object]:
    if method not in (known := list(marked_methods(kind, "call"))):
        hint = typo_hint(method, known) or f"; it has {', '.join(known)}"
        raise VerbError("call", f"{id_} has no call {quoted(method)}{hint}")
    fields = argument_fields(kind, method)
    types = {field.name: field.type for field in fields}
    required = [field.name for field in fields if field.required]
    try:
        return _typed_values(stated, types, required, names, "argument")
    except VerbError as error:
        raise VerbError("call", f"{id_}.{method}, {error.field}: {error}") from None


def _typed_values(
    stated: Mapping[str, object],
    types: Mapping[str, Any],
    required: list[str],
    names: Names,
    noun: str,
) -> dict[str, object]:
    """Convert settings or arguments to their types. Raises ``VerbError`` for a wrong one."""
    for name in stated:
        if name not in types:
            hint = typo_hint(name, list(types)) or f"; known: {', '.join(types) or 'none'}"
            raise VerbError(name, f"unknown {noun}{hint}")
    if missing := [name for name in required if name not in stated]:
        first, *others = missing
        also = f"; also give {', '.join(others)}" if others else ""
        raise VerbError(first, f"this {noun} is missing{also}")
    typed = {}
    for name, value in stated.items():
        try:
            typed[name] = read_value(value, types[name], names)
        except (ValueError, TypeError) as error:
            raise VerbError(name, str(error)) from None
    return typed
