"""Finds the values of a scenario that lack the effect that their author must have expected."""

from collections.abc import Iterator

from consensus.declaration import Declaration, rotating
from consensus.declaring.lookup import find_protocol
from consensus.errors import ConfigurationError
from nodes.byzantine import BEHAVIOURS
from scenarios.derived_facts import protocol_declaration
from scenarios.faults.byzantine import ByzantineFault
from scenarios.loading.checking.phase import Valid
from scenarios.loading.slips.slip import Slip
from scenarios.plan.clients import fault_selectors
from scenarios.syntax.conversion import entries
from scenarios.values.units import show_duration
from scenarios.workload.steady import Steady


def lost_node_slips(valid: Valid) -> Iterator[Slip]:
    """Find the faults whose node a variant or an override has replaced."""
    scenario, source = valid.scenario, valid.read.source
    nodes = {node.id for node in (*scenario.validators, *scenario.observers)}
    for path, name in fault_selectors(scenario):
        if name in nodes or path.partition(".")[0] in valid.read.applied.lines:
            continue
        if name in source.defining(path).node_ids and valid.read.origin(path):
            yield Slip(
                (path, "validators"),
                f'"{name}" was a node where a fault of it was written, but the nodes were '
                "replaced, so the fault hits only that party's client; write the faults again",
                (name,),
            )


def ignored_balance_slips(valid: Valid) -> Iterator[Slip]:
    """Find the balances that a variant or an override states in vain, because its base's
    ``genesis.balances`` replaces them."""
    genesis, read = valid.scenario.genesis, valid.read
    register = read.origin("genesis.balances") if genesis.accounts else None
    if register is None:
        return
    listed = {row.account for row in genesis.balances}
    for index, account in enumerate(genesis.accounts):
        path = f"genesis.accounts[{index}].balance"
        if account.balance is None or account.id not in listed:
            continue
        # A register replaces the balances of its own file and of that file's bases on purpose.
        origin = read.origin(valid.expanded.short.written_path(path))
        if origin is None or origin.depth < register.depth:
            yield Slip(
                (path,),
                f'this has no effect, because genesis.balances also lists "{account.id}"; '
                "change the amount there, or leave that row out",
            )


def ignored_option_slips(valid: Valid) -> Iterator[Slip]:
    """Find the options of Byzantine faults that their behaviour, such as ``censor``, ignores."""
    for path, fault in entries("faults", valid.scenario.faults, ByzantineFault):
        # A saved scenario spells out all options, so an option at its default isn't "given".
        for name in fault.given_options():
            if name not in fault.traits.OPTIONS:
                protocol = protocol_declaration(valid.scenario)
                yield Slip((f"{path}.{name}",), _ignored_option_message(fault, name, protocol))


def _ignored_option_message(fault: ByzantineFault, option: str, protocol: Declaration) -> str:
    """Say that a behaviour ignores ``option``, and list the behaviours that do read the option, the
    most similar first."""
    readers = [
        kind for kind in BEHAVIOURS.values() if option in kind.OPTIONS and kind.fits(protocol)
    ]
    wanted = {option, *fault.traits.OPTIONS}
    readers.sort(key=lambda kind: len(wanted.symmetric_difference(kind.OPTIONS)))
    message = f"{fault.behaviour} ignores `{option}`; remove the field"
    if not readers:
        return message
    names = ", ".join(kind.NAME for kind in readers)
    return f"{message}, or use a behaviour that reads it: {names}"


def cut_stage_slips(valid: Valid) -> Iterator[Slip]:
    """Find the loads whose ``stop`` comes before the end of their stages."""
    for path, load in entries("workload", valid.scenario.workload, Steady):
        if (profile := load.profile()) and load.stop < profile.end_us:
            end = show_duration(profile.end_us)
            yield Slip((f"{path}.stop",), f"this cuts the stages, which end at {end}; remove stop")


def ignored_order_slips(valid: Valid) -> Iterator[Slip]:
    """Find a user's subclass of a built-in protocol whose ``DECLARATION`` states who leads each
    view, although its replicas keep the shipped order."""
    name = valid.scenario.consensus.protocol
    try:
        written = getattr(find_protocol(name), "DECLARATION", None) if ":" in name else None
    except ConfigurationError:  # It runs in another process, or a saved run's code is missing.
        return
    # ``protocol_declaration`` has the order that is in force; ``rotating`` is the field's default.
    if written and written.leader not in (rotating, protocol_declaration(valid.scenario).leader):
        yield Slip(
            ("consensus.protocol",),
            f"{name} declares an order of leaders, but its replicas keep the shipped one; add "
            "follows_leader=True to its DECLARATION, or remove its leader",
        )
