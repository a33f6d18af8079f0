"""Checks the options ``--validators`` and ``--fault``, and prints the help on faults."""

import os
import textwrap
from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from chainsim.cli.common import output
from chainsim.cli.common.scenario_argument import load
from chainsim.support.change_options import OPTIONS
from chainsim.support.exit_codes import Refused
from nodes.byzantine import BEHAVIOURS
from scenarios.derived_facts import ledger_nodes
from scenarios.loader import shipped
from scenarios.loading.reading.applied_changes import DEFAULT_AT, example
from scenarios.loading.reading.fault_line import EXAMPLES
from scenarios.market.genesis_merge import merged_genesis
from scenarios.support import shell
from scenarios.support.short_lists import join_capped
from scenarios.syntax.changes import Changes, LoadChange
from scenarios.syntax.shorthands import MAX_VALIDATORS

_SYNTAX: Final = (
    "A node can also be primary (the default), v0 for the first validator, v1 for the second, "
    "all, role:exchange, city:karachi, a list like a,b, "
    f"or a number of random validators. A fault begins at={DEFAULT_AT}, unless you give a time "
    "like at=1m or at=10:15, or an event like when=committed when.count=20. It lasts to the end, "
    "unless it has `for` or `until`."
)


def parse_validator_counts(text: str) -> tuple[int, ...]:
    """Splits the value of ``--validators``, such as "4,7,10". Raises ``Refused`` if it is
    invalid."""
    sizes = [size.strip() for size in text.split(",")]
    if not set(sizes) <= {str(size + 1) for size in range(MAX_VALIDATORS)}:
        raise Refused(
            f"--validators: expected a number from 1 to {MAX_VALIDATORS}, or several like 4,7,10, "
            f'got "{text}"'
        )
    return tuple(map(int, sizes))


def refuse_unquoted_fault(arguments: Sequence[str], faults: Sequence[str]) -> None:
    """Raises ``Refused`` for a fault without quotes, as in ``--fault crash v1``. The shell splits
    that, so ``v1`` arrives among the ``arguments``, where it would be taken for a scenario."""
    strays = [word for word in arguments if word not in shipped() and not os.path.lexists(word)]
    kinds = [line for line in faults if line in EXAMPLES]
    if strays and kinds:
        line = shell.quote(" ".join((kinds[-1], *strays)))
        raise Refused(f'there is no scenario "{strays[0]}"; a fault needs quotes: --fault {line}')


def print_fault_help(source: str, changes: Changes) -> None:
    """Prints an example of each kind of fault, and the names that a scenario's faults can use."""
    # These changes name no node, and need not be valid yet while the user asks for help.
    scenario = load(
        source, replace(changes, protocol=None, faults=(), load=LoadChange(), limits=())
    )
    nodes = [node.id for node in ledger_nodes(scenario)]
    clients = [party.id for party in merged_genesis(scenario).parties if party.id not in nodes]
    output.write("Kinds of faults, with examples for the scenario sandbox:\n")
    for kind in EXAMPLES:
        output.write(f"  {example(kind, OPTIONS)}\n")
    for paragraph in (
        f"Byzantine behaviours: {', '.join(sorted(BEHAVIOURS))}.",
        (
            f"Nodes of {scenario.name}: {join_capped(nodes, 30)}. Clients: "
            f"{join_capped(clients, 30) or 'none'}."
        ),
        _SYNTAX,
    ):
        output.write(f"\n{textwrap.fill(paragraph, 79, break_on_hyphens=False)}\n")
