"""Limits the random faults of a search to those that a protocol declares it can tolerate.

The *fault model* lists the kinds of fault that the user allows; an empty list allows all. A
protocol is *opaque* if the simulator can't read its messages. Of the imported groups of kinds,
``LASTING`` change the validator set or a key, ``COSTLY`` make a validator count as Byzantine,
``ATTACKS`` come from a malicious client, and ``NEED_CRASH`` are faults of disks.
"""

from msgspec.structs import replace

from chainsim.explore.generate.budget import CantDraw
from chainsim.explore.generate.faults.rare_faults import CHANGE_VIEW, DIVERGE, OUTSIDER, rare_kinds
from chainsim.explore.generate.faults.single_faults import COSTLY, NEED_CRASH, drawn_kinds
from chainsim.explore.generate.fixed_set import has_fixed_set
from chainsim.explore.generate.model import BYZANTINE, FaultModel, behaviours_of, possible
from consensus.declaration import Declaration
from consensus.declaring.external import Packet
from nodes.hostile_clients import ATTACKS
from scenarios.derived_facts import protocol_declaration
from scenarios.faults import FAULTS
from scenarios.faults.membership import LASTING
from scenarios.market.genesis import has_assets
from scenarios.schema import Scenario


def excluded_kinds(protocol: Declaration) -> dict[str, str]:
    """Map each fault kind that is never drawn for the protocol to the reason."""
    excluded: dict[str, str] = {}
    by_message_type = [kind for kind, fault in FAULTS.items() if fault.PICKS_MESSAGES]
    if protocol.links == "ordered":
        excluded |= dict.fromkeys(by_message_type, "its links are ordered")
    if protocol.membership is False:
        excluded |= dict.fromkeys(LASTING, "its validator set is fixed")
    if protocol.opaque:
        excluded |= dict.fromkeys((*by_message_type, *LASTING), "its messages are opaque")
    if protocol.fault_model == "crash" or protocol.resilience:
        excluded |= dict.fromkeys(LASTING, "the ledger's membership rules assume 3f+1 validators")
    if protocol.fault_model == "crash":
        excluded |= dict.fromkeys((BYZANTINE, *COSTLY, *ATTACKS), "it tolerates only crashes")
    if not protocol.speaks_pbft_or_qbft:
        excluded[DIVERGE] = "only PBFT and QBFT are held to compare their states"
        excluded[OUTSIDER] = "an outsider can forge only the messages of PBFT and QBFT"
    if not protocol.leaves_on_request:
        excluded[CHANGE_VIEW] = "it doesn't change its leader on request"
    if not protocol.has_disk:
        rebooting = [kind for kind, fault in FAULTS.items() if fault.REBOOTS and kind != "crash"]
        excluded |= dict.fromkeys((*rebooting, *NEED_CRASH), "it has no disk")
    return excluded


def named_anyway(model: FaultModel, protocol: Declaration) -> tuple[str, ...]:
    """Return the excluded kinds that are drawn after all, because the user has asked for them.

    That can only be ``mangle`` (tampering with selected messages), for a user's protocol that sends
    opaque packets. It is excluded by default because the kinds of those packets are unknown before
    the run, so that the fault can't select any of them.
    """
    is_possible = Packet in protocol.others and protocol.links != "ordered"
    return ("mangle",) if is_possible and "mangle" in model.kinds else ()


def kinds_excluded_in(base: Scenario) -> dict[str, str]:
    """Map each fault kind that a scenario's protocol or lack of assets rules out to the reason."""
    financial = () if has_assets(base) else ("revoke-licence", *ATTACKS, DIVERGE)
    return dict.fromkeys(financial, "the scenario has no assets") | excluded_kinds(
        protocol_declaration(base)
    )


def sweep_declaration(base: Scenario, model: FaultModel) -> Declaration:
    """Return the protocol's declaration for a search (a *sweep*). If the protocol seems to support
    no changes of the validator set, declare so, unless the user has named the fault kinds."""
    protocol = protocol_declaration(base)
    if protocol.opaque or model.kinds or not has_fixed_set(base):
        return protocol
    return replace(protocol, membership=False)


def admitted(model: FaultModel, protocol: Declaration) -> FaultModel:
    """Return the model without the faults that the protocol excludes. Raises ``CantDraw``."""
    excluded = set(excluded_kinds(protocol)).difference(named_anyway(model, protocol))
    if not excluded:
        return model
    kinds = tuple(
        kind for kind in (*drawn_kinds(model), *rare_kinds(model)) if kind not in excluded
    )
    if not kinds:
        raise CantDraw(f"the protocol admits none of the fault kinds {', '.join(model.kinds)}")
    behaviours = possible(behaviours_of(model), protocol)
    return replace(model, kinds=kinds, behaviours=behaviours or model.behaviours)
