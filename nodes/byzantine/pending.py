"""The transactions of a block, as a user's attack reads and writes them in ``on_propose``."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Any, cast

import msgspec

from consensus.messages import Request
from nodes.ledger.genesis import Genesis
from nodes.ledger.programs import PROGRAMS
from nodes.ledger.settlement.contract_calls import MAX_ARGUMENTS_LENGTH, ContractCall
from nodes.ledger.transactions import decode_body, operation_type_name
from nodes.ledger.values.codes import Refused

if TYPE_CHECKING:
    from nodes.ledger.contracts.program import ContractProgram


class Pending(msgspec.Struct, frozen=True):
    """A transaction that a leader may put into its block."""

    sender: str
    """The party that sends it."""
    name: str
    """A contract's call, such as "escrow.fund", or else a transaction type, such as "TRANSFER"."""
    arguments: Mapping[str, Any]
    """A call's arguments, with the types of its method; empty for other transactions."""
    source: Request | ContractCall
    """The signed request, or a call of the attack, which is signed when it enters a block."""


def read_request(genesis: Genesis, request: Request) -> Pending:
    """Describe a client's request. A call that its contract can't read keeps its type as name."""
    body = decode_body(request.operation)
    if isinstance(body, ContractCall) and (program := _programs(genesis).get(body.contract)):
        with suppress(Refused):
            name = f"{body.contract}.{body.method}"
            return Pending(request.sender, name, program.arguments(body), request)
    return Pending(request.sender, operation_type_name(request.operation), {}, request)


def own_call(genesis: Genesis, party: str, name: str, arguments: Mapping[str, object]) -> Pending:
    """Build the call ``contract.method`` of ``party``. A mistake raises ``ValueError`` or
    ``TypeError``, since the ledger's refusal would make the attack seem harmless."""
    from nodes.ledger.contracts.program import arguments_type, marked_methods
    from nodes.ledger.contracts.row_format import with_sorted_sets

    id_, _, method = name.partition(".")
    program = program_of(genesis, id_)
    if method not in (known := marked_methods(program.kind, "call")):
        raise ValueError(f'{id_} has no call "{method}"; it has {", ".join(known)}')
    text = msgspec.json.encode(with_sorted_sets(dict(sorted(arguments.items())))).decode()
    if len(text) > MAX_ARGUMENTS_LENGTH:
        raise ValueError(f"the arguments may have at most {MAX_ARGUMENTS_LENGTH:,} characters")
    try:
        typed = msgspec.json.decode(text, type=arguments_type(program.kind, method))
    except msgspec.ValidationError as error:
        raise TypeError(f"{name} needs the arguments and types of its method: {error}") from None
    body = ContractCall(contract=id_, method=method, arguments=text)
    return Pending(party, name, msgspec.structs.asdict(typed), body)


def program_of(genesis: Genesis, id_: str) -> ContractProgram:
    """The code of a contract. Raises ``ValueError`` for an unknown id."""
    programs = _programs(genesis)
    if id_ not in programs:
        known = ", ".join(programs) or "none"
        raise ValueError(f'there is no contract "{id_}"; the scenario has {known}')
    return programs[id_]


def _programs(genesis: Genesis) -> dict[str, ContractProgram]:
    return {each.id: cast("ContractProgram", PROGRAMS[each]) for each in genesis.contracts or ()}
