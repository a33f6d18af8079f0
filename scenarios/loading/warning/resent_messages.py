"""Warns of a scenario's faults that can't drop or corrupt messages as their author expects.

On TCP-like (*ordered*) links, a lost or damaged message is sent again, so such a fault only delays
it.
"""

from collections.abc import Iterator

from scenarios.derived_facts import protocol_declaration
from scenarios.faults import Fault
from scenarios.faults.network import Link, Mangle
from scenarios.schema import Scenario


def resent_message_warnings(scenario: Scenario) -> Iterator[str]:
    """Warn of each fault whose dropped or corrupted messages the transport sends again."""
    for index, fault in enumerate(scenario.faults):
        if text := retransmission_note(scenario, fault):
            yield f"faults[{index}]: {text}"


def retransmission_note(scenario: Scenario, fault: Fault) -> str:
    """Say what a fault does instead of dropping or corrupting; empty if it does what it says."""
    # The consensus protocol requires them.
    needs_order = protocol_declaration(scenario).links == "ordered"
    if not needs_order and scenario.network.transport in (None, "datagram"):
        return ""
    if isinstance(fault, Mangle) and fault.drop:
        effect = "`drop` can't lose single messages"
    elif isinstance(fault, Mangle | Link) and fault.corrupt:
        effect = "`corrupt` delivers no damaged message"
    else:
        return ""
    if needs_order:  # the protocol gets ordered links whatever the setting says
        remedy = "To lose messages, isolate the receiver for more than 5 s"
    else:
        remedy = 'To lose or damage single messages, set network.transport = "datagram"'
    return (
        f"{effect} on simulated ordered or TCP links: each is sent again until it arrives intact, "
        f"and later ones wait behind it, unless the connection is reset after 5 s. {remedy}"
    )
