"""Lists what a sweep (one scenario under many seeds) did not test, for the report's caveats.

The sweep's *coverage* counts the runs in which each named thing happened, such as ``fault:crash``,
``attack:censor`` or ``tx:BID``. These functions compare it with what the sweep should have had, and
give reasons where they can. ``job`` has the sweep's settings, and ``sweep`` its results.

A *claim* is a promise that a user's protocol makes to the checks, such as one vote per round. An
*opaque* protocol is one whose messages chainsim can't read. A *behaviour* is a Byzantine attack.
"""

from collections.abc import Iterator

from chainsim.explore.generate.budget import Budget
from chainsim.explore.generate.declared import excluded_kinds, kinds_excluded_in, sweep_declaration
from chainsim.explore.generate.faults.other_nodes import FAULT_ON, node_kinds_drawn
from chainsim.explore.generate.fixed_set import has_fixed_set
from chainsim.explore.generate.leaders import is_variant, why_no_list
from chainsim.explore.generate.market.ledger import has_market
from chainsim.explore.generate.model import BYZANTINE, behaviours_of, possible
from chainsim.explore.generate.options import why_options_are_fixed
from chainsim.explore.sweep.coverage import (
    ATTACK,
    CALL,
    FAULT,
    IMMUTABLE,
    LEADERS,
    MUTABLE,
    OPTION,
    WANTED,
    optional_fields,
)
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.runner import Sweep
from chainsim.explore.sweep.strategies import STRATEGIES
from chainsim.explore.sweep.strategy_mix import suitable_strategies
from consensus.claims import RULES
from consensus.declaration import LEADER_ELECTED
from consensus.declaring.external import Packet
from consensus.declaring.lookup import PROTOCOLS
from consensus.types import max_byzantine
from nodes.byzantine import is_user_attack
from scenarios.derived_facts import protocol_declaration
from scenarios.faults.byzantine import ALTER
from scenarios.plan.context import cheap_context
from scenarios.schema import Scenario
from scenarios.tables.qbft_spec import Qbft
from scenarios.user_code.users_code import users_code
from scenarios.workload.market.scope import drawn_kinds, excluded_features


def strategies_not_tried(job: Job, sweep: Sweep) -> tuple[str, ...]:
    """The search strategies that suit the protocol but ran for no seed. Empty unless the sweep
    mixes strategies, as it does by default, and has recorded which ones it used."""
    if not STRATEGIES[job.strategy].mixes or sweep.unrecorded:
        return ()
    return tuple(name for name in suitable_strategies(job.base) if not sweep.strategies[name])


def never_claimed(job: Job, sweep: Sweep) -> tuple[str, ...]:
    """The kinds of claim that the protocol made in no run. Empty if that is unknown, or if the
    protocol is a built-in one or a variant of it, which makes no claims."""
    if not protocol_declaration(job.base).is_hosted or sweep.unrecorded or not sweep.deliveries:
        return ()
    return tuple(rule for rule in RULES if not sweep.coverage[f"claim:{rule}"])


def attacks_not_made(job: Job, sweep: Sweep) -> dict[str, str]:
    """Map each attack that a user would expect, but that the sweep never made, to the reason."""
    missing = _not_made_on_protocol(job, sweep)
    if not protocol_declaration(job.base).has_disk:
        missing["restarts"] = "the protocol declares that it has no disk"
    for name, kind in users_code(job.base, job.model.behaviours).items():
        if kind == "behaviour" and not sweep.coverage[ATTACK + name]:
            missing[name] = "it changed no message in any finished run"
    return missing


def _not_made_on_protocol(job: Job, sweep: Sweep) -> dict[str, str]:
    """Map the attacks that couldn't be made on a user's own protocol to the reason."""
    if job.base.consensus.protocol in PROTOCOLS or not STRATEGIES[job.strategy].has_network:
        return {}
    protocol = sweep_declaration(job.base, job.model)
    missing = _byzantine_gaps(job, sweep) if protocol.fault_model == "byzantine" else {}
    has_forged = any(name.startswith(MUTABLE) for name in sweep.coverage)
    if has_forged and LEADER_ELECTED not in sweep.coverage and not sweep.schedules:
        missing["a leader's rival proposals"] = "no node reported that it leads"
    why_no_changes = excluded_kinds(protocol).get("add-validator")
    if has_fixed_set(job.base):
        reason = "the protocol's validator set is fixed"
        if not protocol.opaque:
            reason = "the protocol doesn't declare membership=True"
        missing["membership changes and observers" if why_no_changes else "observers"] = reason
    elif why_no_changes:
        missing["membership changes"] = why_no_changes
    return missing


def _byzantine_gaps(job: Job, sweep: Sweep) -> dict[str, str]:
    """Map the Byzantine attacks that were never made on a user's protocol to the reason."""
    protocol, n = (
        protocol_declaration(job.base),
        max(job.model.sizes, default=len(job.base.validators)),
    )
    if not max_byzantine(n, protocol.fault_bound):
        needed = protocol.fault_bound.fewest(1)
        return {"Byzantine validators": f"the protocol needs {needed} validators to tolerate one"}
    if protocol.speaks_pbft_or_qbft:  # it gets the attacks of the shipped protocol
        return {}
    if not protocol.opaque:
        wanted = behaviours_of(job.model)
        unfit = ", ".join(
            name for name in wanted if name not in (ALTER, *possible(wanted, protocol))
        )
        return {unfit: "they forge PBFT's view changes"} if unfit and protocol.changes else {}
    if Packet not in protocol.messages:
        return {"forged messages": "the protocol declares opaque=True"}
    # The behaviour ``ALTER`` forges messages by changing their mutable fields. Find the kinds of
    # message that had such a field, and those that had none.
    mutable, immutable = (
        {name.removeprefix(prefix) for name in sweep.coverage if name.startswith(prefix)}
        for prefix in (MUTABLE, IMMUTABLE)
    )
    if kinds := ", ".join(sorted(immutable - mutable)):
        attack = f"forged messages ({kinds})" if mutable else "forged messages"
        return {attack: "they have no mutable field"}
    if mutable or sweep.resumed:  # seeds from before a resumption may not have recorded this
        return {}
    return {"forged messages": f"no finished run had the behaviour {ALTER}"}


def faults_not_drawn(job: Job) -> dict[str, str]:
    """Map the faults and options that the settings of this sweep rule out to the reason."""
    strategy = STRATEGIES[job.strategy]
    if job.goal or not strategy.has_network:  # a search for the worst attack, or ledger-only runs
        return {}
    base, model, protocol = job.base, job.model, protocol_declaration(job.base)
    missing = {}
    if model.kinds or not strategy.hits_all_nodes:
        kinds = ", ".join(_drawable_kinds(job) or model.kinds)
        missing["other kinds of faults"] = f"the sweep is limited to {kinds}"
    if protocol.fault_model == "crash":
        missing["Byzantine validators"] = "the protocol tolerates only crashes"
    elif model.behaviours and _draws_attackers(job):
        missing["other behaviours"] = f"the sweep is limited to {', '.join(model.behaviours)}"
    if protocol.qbft_rules and (reason := why_options_are_fixed(base)):
        missing["other options of QBFT"] = reason
    if is_variant(base) and not base.consensus.leaders and (reason := why_no_list(base)):
        missing["lists of leaders"] = reason
    return missing


def _drawable_kinds(job: Job) -> tuple[str, ...]:
    """The fault kinds that the sweep may draw."""
    excluded = kinds_excluded_in(job.base) | excluded_kinds(sweep_declaration(job.base, job.model))
    kinds = STRATEGIES[job.strategy].kinds(job.base, job.model)
    return tuple(kind for kind in kinds if kind not in excluded)


def _draws_attackers(job: Job) -> bool:
    return BYZANTINE in _drawable_kinds(job) and job.model.byzantine > 0


def features_ruled_out(base: Scenario) -> tuple[str, ...]:
    """The features of a ``market`` workload that the scenario's genesis excludes."""
    return excluded_features(cheap_context(base)) if has_market(base) else ()


def never_seen(job: Job, coverage: dict[str, int]) -> tuple[str, ...]:
    """Return the expected events, faults, attacks, options and transactions that no run had."""
    wanted = list(_wanted_transactions(job, coverage))
    if STRATEGIES[job.strategy].has_network:
        wanted = [*_wanted_faults(job), *_wanted_attacks(job), *_wanted_options(job), *wanted]
    return tuple(name for name in (*_wanted_calls(job), *wanted) if not coverage.get(name))


def _wanted_calls(job: Job) -> Iterator[str]:
    """Yield the coverage name of each call of the scenario's contracts."""
    for id_, contract in (job.base.contracts or {}).items():
        # A sweep without contracts must not pay for these imports.
        from nodes.ledger.contracts.program import marked_methods
        from scenarios.plan.contracts import contract_class

        for method in marked_methods(contract_class(contract["code"]), "call"):
            yield f"{CALL}{id_}.{method}"


def _wanted_transactions(job: Job, coverage: dict[str, int]) -> Iterator[str]:
    """Yield the coverage names of the transaction types and optional fields that a market workload
    should use. A type that never occurred is named in place of all its fields."""
    if has_market(job.base):
        yield from optional_fields()
        for kind in drawn_kinds(cheap_context(job.base)):
            yield from optional_fields(kind) if coverage.get(f"tx:{kind}") else (f"tx:{kind}",)


def _wanted_attacks(job: Job) -> Iterator[str]:
    """Yield the coverage names of the built-in behaviours that the sweep could have used.
    ``attacks_not_made`` reports the behaviours that the user wrote."""
    behaviours = behaviours_of(job.model) if _draws_attackers(job) else ()
    for name in possible(behaviours, protocol_declaration(job.base)):
        if not is_user_attack(name):
            yield ATTACK + name


def _wanted_options(job: Job) -> Iterator[str]:
    """Yield the coverage names of QBFT's options and of a variant's list of leaders, if the sweep
    is allowed to vary them."""
    if is_variant(job.base) and not why_no_list(job.base):
        yield LEADERS
    if protocol_declaration(job.base).qbft_rules and not why_options_are_fixed(job.base):
        yield from (OPTION + name for name in Qbft.__struct_fields__)


def _wanted_faults(job: Job) -> tuple[str, ...]:
    """The coverage names of the protocol events and faults that the sweep should produce."""
    protocol = protocol_declaration(job.base)
    strategy, kinds = STRATEGIES[job.strategy], _drawable_kinds(job)
    faults = [FAULT + kind for kind in kinds]
    impossible = {
        *(() if BYZANTINE in kinds else ("misbehaviour",)),
        *(() if strategy.crashes else ("crash", "restart")),
        *(() if protocol.has_disk else ("restart",)),
        *(set(WANTED) - {"crash", "restart"} if protocol.opaque else ()),
    }
    wanted = [name for name in WANTED if name not in impossible]
    # Only some strategies also hit clients and observers.
    if strategy.hits_all_nodes and not Budget(job.base).earliest_us:
        return (*wanted, *faults, *node_kinds_drawn(job.base, job.model))
    return (*wanted, *faults, f"{FAULT_ON}validator")
