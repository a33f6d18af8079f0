"""Builds the probe's simulation: a run's network and faults, with a monitor in place of business.

The probe keeps the run's genesis, since the size of the state decides how long a validator needs to
catch up. It also keeps the transactions that decide who votes, and under which settings.
"""

from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace

from chainsim.results.tables.requests.table import Requests
from chainsim.results.values.nodes import FaultLine
from chainsim.runs.play import Play, unchecked_play
from nodes.ledger.genesis import Genesis, OpeningBalance
from nodes.ledger.transactions import AnyBody, Noop, Transfer, types_with_trait
from nodes.ledger.values.bodies import Money
from nodes.ledger.values.records import Account
from scenarios.faults import Fault
from scenarios.faults.base import NEVER, NodeFault, is_picked_in_run
from scenarios.faults.byzantine import ByzantineFault
from scenarios.faults.client import ClientFault
from scenarios.faults.membership import CommitteeChange
from scenarios.faults.network import Mangle
from scenarios.faults.primitives import Gate
from scenarios.faults.process import Pause
from scenarios.market.genesis import has_assets, make_genesis
from scenarios.plan.censoring import picks_own_victim
from scenarios.schema import Scenario
from scenarios.support.keys import Keys
from scenarios.tables.expect_spec import Expect
from scenarios.tables.genesis_spec import PartySpec
from scenarios.values.client_ids import MONITOR
from scenarios.workload.base import Submission

ACCOUNTS: Final = (f"{MONITOR}/from", f"{MONITOR}/to")
MONITOR_FUNDS: Final = 10**9
"""The monitor's opening balance in minor units, of which each of its requests moves one."""
OTHER_VICTIM: Final = "Victim"
"""The party that a censor aims at, in place of the first sender. It doesn't exist in the probe."""
CHANGES_OF_NETWORK: Final = types_with_trait("changes network")
PREREQUISITES: Final = {
    *types_with_trait("empowers"),
    *types_with_trait("sets key"),
    "RULES_UPGRADE",
}
"""The transactions on which such a change may depend, such as the registration of a party."""


def monitor_request(scenario: Scenario, genesis: Genesis) -> AnyBody:
    """The request that the monitor repeats. It is a payment if the ledger has money, because some
    faults spare no-ops: a validator miscalculates only balances, and a veto may aim at payments."""
    if not has_assets(scenario):
        return Noop()
    source, target = ACCOUNTS
    return Transfer(source=source, target=target, amount=Money(asset=genesis.currency, amount=1))


def probe_network(run: Play, requests: Requests) -> Play | None:
    """Builds the probe of ``run``; None if nothing that a probe can repeat disturbs the service."""
    scenario = run.scenario
    faults = [_as_in_probe(run, index) for index in range(len(scenario.faults))]
    if not (any(faults) or scenario.network.loss):
        return None
    # A fault that is left out keeps its place, because the periods name their faults by index.
    never = Pause(node=run.genesis.committee.ids[0], when=NEVER)
    governance = sorted(_governance_steps(requests), key=lambda step: step.at_us)
    # Real signatures only cost time here, but planned transactions may contain keys.
    signatures = scenario.consensus.signatures if governance else "fast"
    monitor = PartySpec(id=MONITOR, role="dealer", city=scenario.validators[0].city)
    scenario = replace(
        scenario,
        genesis=replace(scenario.genesis, parties=(*scenario.genesis.parties, monitor)),
        faults=tuple(fault or never for fault in faults),
        consensus=replace(scenario.consensus, signatures=signatures),
        # A failed entry node is no outage of the network, unless every party depends on it.
        clients=scenario.clients and replace(scenario.clients, via=None),
        expect=Expect(safety="ignore", liveness="ignore", refusals="report"),
    )
    genesis = make_genesis(scenario, Keys(scenario.seed, signatures))
    if has_assets(scenario):
        genesis = _with_monitor_accounts(genesis)
    # A party gets a client only if the plan has a step for it. This one is never due.
    unsent = Submission.of(2 * requests.service.length_us + 10**12, MONITOR, Noop())
    return unchecked_play(scenario, genesis, [*governance, replace(unsent, ordering="none")])


def _with_monitor_accounts(genesis: Genesis) -> Genesis:
    accounts = (Account(id=account, owner=MONITOR) for account in ACCOUNTS)
    funds = OpeningBalance(account=ACCOUNTS[0], asset=genesis.currency, amount=MONITOR_FUNDS)
    return replace(
        genesis, accounts=(*genesis.accounts, *accounts), balances=(*genesis.balances, funds)
    )


def _as_in_probe(run: Play, index: int) -> Fault | None:
    """The fault with this index as the probe has it; None if only the run itself can judge it."""
    fault = run.scenario.faults[index]
    periods = [
        line for line in run.measurement.history.faults if line.index == index and line.began
    ]
    if isinstance(fault, CommitteeChange):
        return fault  # It is a transaction, and is among the steps of governance.
    if not periods or _picks_messages_of_run(fault) or _hits_only_clients(run, fault):
        return None
    if isinstance(fault, ByzantineFault) and fault.traits.CENSORS and picks_own_victim(fault):
        # It would pick the monitor, but censoring one party is no outage.
        fault = replace(fault, clients=(OTHER_VICTIM,))
    if isinstance(fault, NodeFault) and _depends_on_run(run, fault) and len(periods) == 1:
        fault = replace(fault, node=None, nodes=periods[0].nodes)
    return _with_fixed_time(fault, periods[0])


def _picks_messages_of_run(fault: Fault) -> bool:
    """Whether a fault selects messages by height or by number, or follows a script of stages. Under
    other traffic, it would hit other messages at another time."""
    if isinstance(fault, Mangle):
        return (fault.sequence, fault.nth, fault.picks) != (None, None, None)
    return any(isinstance(action, Gate) for action in fault.primitives())


def _hits_only_clients(run: Play, fault: Fault) -> bool:
    """Whether a fault is only some parties' own trouble, which is no outage."""
    selectors = fault.selectors()
    is_attack = isinstance(fault, ClientFault)
    return bool(selectors) and not is_attack and all(name in run.clients for name in selectors)


def _depends_on_run(run: Play, fault: NodeFault) -> bool:
    """Whether the probe must be told which nodes the fault hit in the run.

    If leaders take turns, ``primary`` depends on the number of blocks so far. Otherwise it is
    resolved again, so that the fault hits the leader even if the monitor has got one replaced.
    """
    picked = set(filter(is_picked_in_run, fault.selectors()))
    return bool(picked) and (run.context.protocol.rounds or "primary" not in picked)


def _with_fixed_time(fault: Fault, period: FaultLine) -> Fault | None:
    """Replaces a fault's trigger by the time at which it fired in the run, because the monitor's
    requests would fire it at another. None if the fault was over by then."""
    if fault.when is None:
        return fault
    if fault.ENDS_THEN:  # The trigger marks the fault's end.
        at_us = period.until_us
        return replace(fault, when=NEVER if at_us is None else None, at=at_us)
    if fault.until is not None and fault.until <= period.from_us:
        return None
    return replace(fault, when=None, at=period.from_us)


def _governance_steps(requests: Requests) -> Iterator[Submission]:
    """Yields the planned transactions that admit parties, or change validators or settings.

    Each is due when it was in the run, where it may have waited for business that the probe lacks.
    """
    planned = [(row.plan, row.offered_us) for row in requests.planned if row.plan]
    changes_network = any(step.type in CHANGES_OF_NETWORK for step, _ in planned)
    begun_us: dict[str, int] = {}
    for step, offered_us in planned:
        if step.fault is not None:
            yield step
        elif step.verb is not None:
            # Even a verb that adds only a party is kept, because a fault may name that party.
            if step.verb.is_governance and not step.verb.lanes and offered_us is not None:
                begun_us.setdefault(step.verb.id, offered_us)
            if step.verb.id in begun_us:
                yield replace(step, at_us=max(step.at_us, begun_us[step.verb.id]))
        elif changes_network and offered_us is not None and _is_governance(step):
            yield replace(step, at_us=offered_us)


def _is_governance(step: Submission) -> bool:
    return step.is_scripted and (step.type in CHANGES_OF_NETWORK or step.type in PREREQUISITES)
