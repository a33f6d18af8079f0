"""Adds occasional unusual faults to the scenarios of a random search for bugs.

These are clock errors, malicious clients, and two more. A validator *diverges* if it computes a
wrong state. An *outsider* is no validator, but sends votes in a validator's name or with a retired
key. A ``Draw`` holds a seed's random stream and its *budget*: how many more validators may be
faulty. A clock that is off by more than ``CLOCK_DRIFT_US`` uses up one of those.

These faults are drawn last, from a random stream of their own. So they don't change the other
faults of a seed, and most seeds have none of them.
"""

from collections.abc import Callable
from typing import Any, Final

import msgspec

from chainsim.explore.generate.budget import Budget
from chainsim.explore.generate.faults.draw import Draw
from chainsim.explore.generate.model import Cast, FaultModel, cast_of
from consensus.protocol import CLOCK_DRIFT_US
from nodes.hostile_clients import ATTACKS
from nodes.ledger.compliance.claims import SUPERVISORS
from scenarios.faults import FAULTS, Fault
from scenarios.faults.client import FASTEST_US, ClientFault
from scenarios.faults.outsider import FORMER_KEYS, Outsider
from scenarios.faults.process import Diverge
from scenarios.market.genesis import home_currency
from scenarios.market.genesis_merge import merged_genesis
from scenarios.schema import Scenario
from scenarios.support.rng import PPM, Stream
from scenarios.tables.genesis_spec import PARTY_ROLES, AccountSpec, PartySpec
from scenarios.values.money import Amount, show_amount
from scenarios.values.units import HOUR_US
from scenarios.workload.script import Script, Step
from scenarios.workload.transfers import Transfers

CHANCE: Final = 100_000
"""Probability (ppm) of clock faults, and independently of a malicious client."""
INTRUDER: Final = "mallory"
"""Id of the party that is added as the malicious client."""
ACTS: Final = (4, 16, 64)
"""Possible numbers of actions in one attack."""
CALM: Final = 14
"""Half of the attacks start this many time-outs after the last honest request. The network is calm
by then, so that any view change must be due to the attack."""
AFTERMATH: Final = 3
"""The number of time-outs for which a run continues after an attack."""
LOCKED_OUT: Final = PPM // 2
"""Probability (ppm) that the authorities replace the attacker's key during the attack. That leaves
requests that can never execute."""
UNOWNED_KEY: Final = "00" * 31 + "01"
"""The public key that replaces the attacker's; no party has its private key."""
MAX_CLOCKS: Final = 3
"""The maximum number of clock faults in one run."""
TOLERATED_US: Final = CLOCK_DRIFT_US // 2
"""The largest harmless error of a clock: two opposite ones still differ by at most the bound."""
FAR_US: Final = (600_000, 3_000_000, 60_000_000)
"""Errors of a clock that exceed the bound."""
RATES: Final = (PPM // 20, PPM // 3, 3 * PPM, 20 * PPM)
"""Speeds (ppm of the true speed) of a clock that exceeds the bound."""


def _draw_clock_step(draw: Draw) -> dict[str, Any]:
    """Draw the fields of a fault that puts clocks off by a fixed amount."""
    sign = 1 if draw.stream.chance(PPM // 2) else -1
    if draw.budget > 0 and draw.stream.chance(PPM // 2):
        return {**draw.make_byzantine(), "by": sign * draw.stream.pick(FAR_US)}
    nodes = draw.some(len(draw.cast.ids))
    return {"nodes": nodes, "by": sign * draw.stream.between(1, TOLERATED_US)}


def _draw_clock_drift(draw: Draw) -> dict[str, Any]:
    """Draw the fields of a fault that makes clocks run fast or slow."""
    if draw.budget > 0 and draw.stream.chance(PPM // 2):
        return {**draw.make_byzantine(), "rate": draw.stream.pick(RATES)}
    length_us = draw.length_us()
    # The error that builds up during the fault must stay tolerable.
    off_ppm = min(PPM // 2, TOLERATED_US * PPM // length_us)
    rate = PPM + (off_ppm if draw.stream.chance(PPM // 2) else -off_ppm)
    return {"nodes": draw.some(len(draw.cast.ids)), "rate": rate, "for_": length_us}


CLOCKS: Final[dict[str, Callable[[Draw], dict[str, Any]]]] = {
    "skew": _draw_clock_step,
    "jump": _draw_clock_step,
    "drift": _draw_clock_drift,
}
DIVERGE: Final = "diverge"
OUTSIDER: Final = "outsider"
CHANGE_VIEW: Final = "change-view"
RARE: Final = (*CLOCKS, *ATTACKS, DIVERGE, OUTSIDER, CHANGE_VIEW)
"""All rare kinds of fault. The module ``view_changes`` draws ``CHANGE_VIEW``; this one the rest."""
RETIRING: Final = ("remove-validator", "revoke-licence", "rotate-key", "proactive-recovery")
"""The faults after which a key may no longer vote."""
LINGERING: Final = 32
"""The maximum number of time-outs for which a retired key goes on voting. Longer would slow the
simulation, as each vote interrupts the skipping of idle time, and would hardly meet a proposal."""


def rare_kinds(model: FaultModel) -> tuple[str, ...]:
    """Return the kinds of ``RARE`` that the model allows."""
    return tuple(kind for kind in RARE if not model.kinds or kind in model.kinds)


def draw_rare_faults(draw: Draw, scenario: Scenario) -> list[Fault]:
    """Occasionally draw faults of validators' clocks, and an attack by a malicious client."""
    kinds = rare_kinds(draw.model)
    always = bool(draw.model.kinds) and set(draw.model.kinds) <= set(RARE)
    clocks = tuple(kind for kind in kinds if kind in CLOCKS)
    attacks = tuple(kind for kind in kinds if kind in ATTACKS)
    faults: list[Fault] = []
    if draw.stream.chance(PPM if always else CHANCE) and clocks:
        for _ in range(draw.stream.between(1, MAX_CLOCKS)):
            faults.append(draw_clock(draw, draw.stream.pick(clocks)))
    if draw.stream.chance(PPM if always else CHANCE) and attacks and can_add_intruder(scenario):
        faults.append(_draw_client_attack(draw, draw.stream.pick(attacks), scenario.duration))
    return faults


def with_divergence(draw: Draw, base: Scenario, faulty: Scenario) -> Scenario:
    """Occasionally let one validator of ``faulty`` diverge, if the budget of ``base`` allows it."""
    if not is_drawn(draw, DIVERGE):
        return faulty
    fault = Diverge(node=draw.stream.pick(draw.cast.ids), at=draw.moment_us())
    diverged = msgspec.structs.replace(faulty, faults=(*faulty.faults, fault))
    return diverged if Budget(base).allows(diverged) else faulty


def with_outsider(draw: Draw, faulty: Scenario) -> Scenario:
    """Occasionally add an outsider, and always one that goes on voting with any retired keys.
    Neither takes anything from the fault budget."""
    faults = list(faulty.faults)
    if is_drawn(draw, OUTSIDER):
        name = draw.stream.pick((None, "primary"))
        faults.append(Outsider(impersonates=name, at=draw.moment_us(), for_=draw.length_us()))
    if OUTSIDER in rare_kinds(draw.model):
        times_us = sorted(fault.at or 0 for fault in faults if fault.kind in RETIRING)
        for at_us, end_us in _periods_of_former_keys(times_us, draw.cast):
            faults.append(Outsider(impersonates=FORMER_KEYS, at=at_us, for_=end_us - at_us))
    return msgspec.structs.replace(faulty, faults=tuple(faults))


def _periods_of_former_keys(times_us: list[int], cast: Cast) -> list[tuple[int, int]]:
    """The (start, end) of each period in which the outsider votes with retired keys.

    ``times_us`` are the sorted times at which keys retire. A period lasts until the traffic is
    over, but at most ``LINGERING`` time-outs. Periods that overlap are merged.
    """
    periods: list[tuple[int, int]] = []
    for at_us in times_us:
        over_us = max(times_us[-1], cast.busy_us) + AFTERMATH * cast.timeout_us
        end_us = min(over_us, at_us + LINGERING * cast.timeout_us)
        if periods and at_us <= periods[-1][1]:
            periods[-1] = (periods[-1][0], end_us)
        else:
            periods.append((at_us, end_us))
    return periods


def is_drawn(draw: Draw, kind: str) -> bool:
    """Whether a seed gets a fault of a rare kind; always, if the model has only rare kinds."""
    is_named = kind in draw.model.kinds and set(draw.model.kinds) <= set(RARE)
    return kind in rare_kinds(draw.model) and draw.stream.chance(PPM if is_named else CHANCE)


def draw_clock(draw: Draw, kind: str) -> Fault:
    """Draw one temporary fault of a kind in ``CLOCKS``."""
    fields = CLOCKS[kind](draw)
    fields.setdefault("for_", draw.length_us())
    return FAULTS[kind](**fields, at=draw.moment_us())


def _draw_client_attack(draw: Draw, kind: str, duration_us: int) -> Fault:
    """Draw an attack of the malicious client."""
    length_us, acts = draw.length_us(), draw.stream.pick(ACTS)
    at_us, calm_us = draw.moment_us(), draw.cast.busy_us + CALM * draw.cast.timeout_us
    if draw.stream.chance(PPM // 2) and calm_us + length_us < duration_us // 2:
        at_us, length_us = calm_us, max(length_us, draw.cast.timeout_us)
    interval_us = max(FASTEST_US, length_us // acts)
    fields: dict[str, Any] = {"node": INTRUDER, "rate": HOUR_US // interval_us}
    return FAULTS[kind](at=at_us, for_=length_us, **fields)


def can_add_intruder(scenario: Scenario) -> bool:
    """Whether a malicious client can be added: its id is unused, and a dealer can be custodian."""
    parties = [party.id for party in merged_genesis(scenario).parties]
    return _first_dealer(scenario) is not None and INTRUDER not in parties


def _first_dealer(scenario: Scenario) -> str | None:
    return next(
        (party.id for party in merged_genesis(scenario).parties if party.role == "dealer"), None
    )


def with_intruder(scenario: Scenario) -> Scenario:
    """If a fault needs the malicious client, add it to genesis with a funded account."""
    attacks = [f for f in scenario.faults if isinstance(f, ClientFault) and f.node == INTRUDER]
    if not attacks or not can_add_intruder(scenario):
        return scenario
    bank = _first_dealer(scenario)
    party = PartySpec(id=INTRUDER, role="investor", custodian=bank)
    cash = show_amount(Amount(100_000, home_currency(merged_genesis(scenario))))
    account = AccountSpec(id=f"{INTRUDER}/cash", owner=INTRUDER, custodian=bank, balance=(cash,))
    genesis = msgspec.structs.replace(
        scenario.genesis,
        parties=(*scenario.genesis.parties, party),
        accounts=(*scenario.genesis.accounts, account),
    )
    workload = (
        *scenario.workload,
        *_lock_out(scenario, attacks[0]),
        *_last_transfer(scenario, attacks[0]),
    )
    return msgspec.structs.replace(scenario, genesis=genesis, workload=workload)


def _last_transfer(scenario: Scenario, attack: Fault) -> tuple[Transfers, ...]:
    """Return a workload of one transfer, sent several time-outs after ``attack`` ends.

    A run stops when its work is done, so this keeps it going long enough for the attack's delayed
    effects to show. Empty if the scenario has no transfers, is still busy then, or is too short.
    """
    cast = cast_of(scenario)
    at_us = (attack.at or 0) + (attack.for_ or 0) + AFTERMATH * cast.timeout_us
    usual = [workload for workload in scenario.workload if isinstance(workload, Transfers)]
    if not usual or not cast.busy_us < at_us < scenario.duration // 2:
        return ()
    return (msgspec.structs.replace(usual[0], rate=1, start=at_us, stop=at_us + 1),)


def _lock_out(scenario: Scenario, attack: Fault) -> tuple[Script, ...]:
    """Sometimes return a script that replaces the attacker's key. Its pending requests can then
    never execute, and must not cause a view change."""
    stream = Stream(scenario.seed, "explore/lock-out")
    parties = merged_genesis(scenario).parties
    authorities = [p.id for p in parties if PARTY_ROLES.get(p.role or "") in SUPERVISORS]
    if len(authorities) < 2 or not stream.chance(LOCKED_OUT):
        return ()
    step = Step(
        at=min(scenario.duration, (attack.at or 0) + stream.below((attack.for_ or 0) // 2 + 1)),
        from_=authorities[0],
        tx="KEY_RECOVER",
        body={"party": INTRUDER, "public_key": UNOWNED_KEY},
        cosigners=(authorities[1],),
    )
    return (Script(steps=(step,)),)


def without_idle_intruder(scenario: Scenario) -> Scenario:
    """Remove the malicious client from genesis if no fault names it."""
    if any(INTRUDER in fault.selectors() for fault in scenario.faults):
        return scenario
    genesis = scenario.genesis
    genesis = msgspec.structs.replace(
        genesis,
        parties=tuple(party for party in genesis.parties if party.id != INTRUDER),
        accounts=tuple(account for account in genesis.accounts if account.owner != INTRUDER),
    )
    return msgspec.structs.replace(scenario, genesis=genesis)


def with_own_stream(
    draw: Draw, seed: int, name: str = "aside", model: FaultModel | None = None
) -> Draw:
    """Copy ``draw`` with a separate random stream, so that using it affects no other choice."""
    other = Draw(Stream(seed, f"explore/{name}"), draw.cast, model or draw.model)
    other.budget, other.hostile, other.changes = draw.budget, draw.hostile, draw.changes
    return other
