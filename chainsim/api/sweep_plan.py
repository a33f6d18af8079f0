"""The options of ``chainsim explore``, and their validation against a scenario.

A *sweep* runs a base scenario once for each seed. Its *strategy* draws that seed's random faults,
within the limits of a ``FaultModel``: the numbers of validators (*sizes*), the kinds of faults, and
the Byzantine behaviours. The outcome of the validation is a ``Job``, which the workers run.
"""

from pathlib import Path
from typing import Final

import msgspec

from chainsim.explore.generate.budget import CantDraw
from chainsim.explore.generate.declared import excluded_kinds, kinds_excluded_in, named_anyway
from chainsim.explore.generate.environment import size_problem
from chainsim.explore.generate.faults.rare_faults import RARE
from chainsim.explore.generate.faults.single_faults import drawn_kinds
from chainsim.explore.generate.model import FaultModel, behaviours_of, model_of
from chainsim.explore.generate.strategies.attacks import NO_ATTACKS, Attacks
from chainsim.explore.generate.strategies.censorship import plans_authority_orders
from chainsim.explore.sweep.effect import Goal
from chainsim.explore.sweep.executors import LOCAL
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.journal import resumable_job
from chainsim.explore.sweep.outcome import judges, why_unspecified
from chainsim.explore.sweep.strategies import DEFAULT, OFFERED, STRATEGIES, WORST
from chainsim.results.values.money.valuation import Valuation
from chainsim.runs.follow_ups.needs import for_figures
from chainsim.runs.users_code.lost_checks import lost_checks_note
from chainsim.studies.stress.outages.variants import require_figure
from chainsim.support.exit_codes import Refused
from consensus.errors import ConfigurationError
from nodes.byzantine import is_user_attack
from scenarios.derived_facts import protocol_declaration
from scenarios.errors import did_you_mean
from scenarios.market.genesis import cheap_genesis, has_assets
from scenarios.schema import Scenario
from scenarios.support.users_classes import find_attack
from scenarios.user_code.users_checks import reads_consensus

MAX_VALIDATORS: Final = 512
TRIAL_SEEDS: Final = 200
"""The number of seeds that are tried before concluding that no requested fault kind can be
drawn."""


class Plan(msgspec.Struct, frozen=True, kw_only=True):
    """The options of ``chainsim explore``, for the seeds ``first`` to ``last - 1``."""

    first: int
    last: int
    strategy: str
    out: Path
    jobs: int | None = 1
    """None: as many as the local cores allow."""
    where: str = LOCAL
    """The value of ``--executor``: local processes, or a cluster."""
    twice: bool = False
    """Whether each seed runs again in another process, to check that it is deterministic."""
    limit_s: float | None = None
    stop_on_failure: bool = False
    resume: bool = False
    sizes: str | None = None
    """The numbers of validators to try, separated by commas, as ``kinds`` and ``behaviours``
    are."""
    kinds: str | None = None
    behaviours: str | None = None
    shrink: bool = True
    spec: bool | None = None
    """Whether runs are checked against PBFT's specification. None: only if the protocol is PBFT."""
    regressions: bool = False
    worst: str | None = None
    """The name of a result figure; the sweep then searches for the attack that makes it worst."""
    attackers: str | None = None
    """The number of validators that attack, or their ids separated by commas."""
    no_evidence: bool = False
    calls: int | None = None
    """The number of contracts' calls to search before the seeds. None: the search's own budget."""

    @property
    def has_seeds(self) -> bool:
        return self.first < self.last


def with_calls(plan: Plan, calls: int | None, *, is_narrowed: bool) -> Plan:
    """Applies ``--calls``. Without it, a sweep for the worst attack searches no calls, and nor does
    one that the user has narrowed to a strategy or a range of seeds."""
    if calls is None and (is_narrowed or plan.worst is not None):
        calls = 0
    return msgspec.structs.replace(plan, calls=calls)


def _refuse_idle_options(base: Scenario, plan: Plan) -> None:
    """Raises ``Refused`` if ``--calls`` or ``--seeds 0`` leaves nothing to search."""
    if plan.calls and not base.contracts:
        raise Refused(f"--calls: {base.name} has no contracts; leave the option out")
    if plan.has_seeds:
        return
    if not base.contracts:
        raise Refused(f'--seeds: "0" holds no seeds, and {base.name} has no contracts to search')
    if plan.calls == 0 or plan.worst is not None:
        raise Refused(
            "--seeds 0 only searches the contracts' calls, so leave out --calls 0, --strategy "
            "and --worst"
        )


def job_for(base: Scenario, plan: Plan, *, fixed_size: bool, fixed_disk: bool = False) -> Job:
    """Builds the sweep job for the scenario ``base`` from the options. Raises ``Refused``.

    With ``fixed_size`` or ``fixed_disk``, seeds keep the scenario's number of validators or its
    fsync time.
    """
    if plan.strategy not in OFFERED:
        hint = did_you_mean(plan.strategy, OFFERED)
        raise Refused(f'--strategy: there is no "{plan.strategy}"{hint}')
    _refuse_idle_options(base, plan)
    model, strategy = model_of(base), STRATEGIES[plan.strategy]
    if fixed_disk:
        model = msgspec.structs.replace(model, fsyncs=())
    job = Job(
        base=base,
        strategy=plan.strategy,
        model=restricted(model, plan.sizes, plan.kinds, plan.behaviours, fixed_size=fixed_size),
        stop_on_failure=plan.stop_on_failure,
        # A strategy with feedback learns from earlier seeds, so it needs to know the first one.
        origin=plan.first if strategy.feedback else 0,
        digests=plan.twice,
        # Extra checks against PBFT's specification. `judges` has them if they apply; `specified`
        # refuses if they don't.
        further=() if plan.spec is False else specified(base) if plan.spec else judges(base),
    )
    if plan.worst is not None:
        attackers = 1 if plan.attackers is None else _parse_attackers(plan.attackers, base)
        job = _with_goal(job, Goal(plan.worst, attackers, plan.no_evidence), plan)
    elif plan.attackers or plan.no_evidence:
        raise Refused("--attackers and --no-evidence need --worst METRIC")
    if plan.resume and plan.spec is None:
        # An option that was left out takes the value with which the sweep began.
        job = resumable_job(plan.out, job)
    if job.goal is not None or not plan.has_seeds:
        return job
    _refuse_inapplicable_checks(job)
    if strategy.has_network or not strategy.has_ledger:
        refuse_if_nothing_to_draw(job, plan.first, exact_sizes=bool(plan.sizes or base.explore))
    elif not has_assets(base):
        raise Refused(f"--strategy ledger tests the rules for assets, and {base.name} has none")
    elif plan.sizes or plan.kinds or plan.behaviours:
        raise Refused("--strategy ledger draws no faults: leave out --sizes, --kinds, --behaviours")
    return job


def _refuse_inapplicable_checks(job: Job) -> None:
    """Raise ``Refused`` if no run of the strategy could apply one of the user's checks."""
    strategy = STRATEGIES[job.strategy]
    for name in job.base.expect.checks or ():
        if not strategy.has_ledger:
            missing = "ledger"
        elif not strategy.has_network and reads_consensus(name):
            missing = "votes or view changes"
        else:
            continue
        raise Refused(
            f"--strategy {job.strategy} has no {missing}, so it can't apply {name}; "
            "choose another strategy, or remove the check from expect.checks"
        )


def _parse_attackers(text: str, base: Scenario) -> int | tuple[str, ...]:
    """Parse ``--attackers``: a number, or ids of the validators in ``base``. Raises ``Refused``."""
    if not text.isdecimal():
        ids = tuple(validator.id for validator in base.validators)
        return tuple(dict.fromkeys(parse_known_names("--attackers", text, ids)))
    if not 1 <= int(text) <= MAX_VALIDATORS:
        raise Refused(f"--attackers: expected 1 to {MAX_VALIDATORS} or validators' ids, got {text}")
    return int(text)


def _with_goal(job: Job, goal: Goal, plan: Plan) -> Job:
    """Turn a job into a search for the worst attack. Raises ``Refused``."""
    figure, colon, asset = goal.metric.partition(":")
    name = require_figure("--worst", figure, job.base)
    goal = msgspec.structs.replace(goal, metric=name + colon + asset)
    if colon and not goal.is_money:
        raise Refused(f'--worst: {name} is no figure of money; leave out ":{asset}"')
    if colon:
        _require_unit(asset, job.base)
    if "baseline" in for_figures([name]) or plans_authority_orders(job.base):
        # The harm is measured against a run of the same scenario without faults.
        expect = msgspec.structs.replace(job.base.expect, beside="undisturbed")
        job = msgspec.structs.replace(job, base=msgspec.structs.replace(job.base, expect=expect))
    if plan.sizes or plan.strategy != DEFAULT:
        raise Refused(
            "--worst keeps the network and picks faults: leave out --sizes, --strategy "
            "and --validators"
        )
    _refuse_excluded_kinds(job)
    if plan.kinds and (foreign := [kind for kind in job.model.kinds if kind in NO_ATTACKS]):
        raise Refused(f"--worst keeps the validators and parties, so it can't inject {foreign[0]}")
    try:
        Attacks(job.base, job.model, goal.attackers)  # only to see whether it raises
    except CantDraw as error:
        raise Refused(f"--worst: {error}") from None
    return msgspec.structs.replace(job, strategy=WORST, goal=goal, origin=plan.first)


def _require_unit(asset: str, base: Scenario) -> None:
    """Raise ``Refused`` unless harm is totalled in ``asset``, and not converted to another one."""
    genesis = cheap_genesis(base)
    known = (*genesis.currencies, *(series.id for series in genesis.series))
    parse_known_names("--worst", asset, known)
    if (unit := Valuation(base, genesis).unit_of(asset)) != asset:
        raise Refused(f"--worst: {asset} is converted to {unit} at the stated rate; name {unit}")


def _refuse_excluded_kinds(job: Job) -> None:
    """Raise ``Refused`` for a requested kind of fault that the scenario or protocol rules out."""
    excluded = kinds_excluded_in(job.base)
    for kind in job.model.kinds:
        if kind in excluded and kind not in named_anyway(job.model, protocol_declaration(job.base)):
            where = (
                " for this protocol"
                if kind in excluded_kinds(protocol_declaration(job.base))
                else ""
            )
            raise Refused(f"{kind} can't be injected{where}, because {excluded[kind]}")


def specified(base: Scenario) -> tuple[str, ...]:
    """Return the name of the check for conformance to PBFT; ``Refused`` for other protocols."""
    checks = judges(base)
    if not checks:
        protocol = base.consensus.protocol
        if why_unspecified(base) == "quorum":
            raise Refused(
                f"--spec: the specification has PBFT's own quorum, and {base.name} sets "
                "consensus.quorum"
            )
        if note := lost_checks_note(protocol):
            raise Refused(f"--spec: {note}")
        raise Refused(f'--spec: the specification is of PBFT, and {base.name} runs "{protocol}"')
    return checks


def refuse_if_nothing_to_draw(job: Job, seed: int, *, exact_sizes: bool) -> None:
    """Raise ``Refused`` if the strategy can't generate faults for one of the validator counts."""
    _refuse_excluded_kinds(job)
    sizes: list[tuple[int, ...]] = [(n,) for n in dict.fromkeys(job.model.sizes)]
    # Try each size alone. No size at all means the scenario's own.
    for one_size in sizes or [()]:
        if exact_sizes and one_size and (problem := size_problem(job.base, one_size[0])):
            raise Refused(
                f"{job.base.name} can't be explored with {one_size[0]} validators: {problem}"
            )
        try:
            model = msgspec.structs.replace(job.model, sizes=one_size)
            STRATEGIES[job.strategy].draw(job.base, model, seed)
        except CantDraw as error:
            raise Refused(f"--strategy {job.strategy}: {error}") from None
    if job.model.kinds and job.model.max_faults and not _draws_requested_kind(job):
        problem = f"draws none of the fault kinds {', '.join(job.model.kinds)} for {job.base.name}"
        raise Refused(f"--strategy {job.strategy} {problem}; change the kinds, sizes or strategy")


def _draws_requested_kind(job: Job) -> bool:
    strategy, requested = STRATEGIES[job.strategy], set(job.model.kinds)
    if not strategy.hits_all_nodes:  # it may pick faults during the run, so use its declared kinds
        return not requested.isdisjoint(strategy.kinds(job.base, job.model))
    # What is possible depends on the parties, the size and the fault budget, so try it.
    for seed in range(TRIAL_SEEDS):
        faults = strategy.draw(job.base, job.model, seed).faults
        if any(fault.kind in requested and fault not in job.base.faults for fault in faults):
            return True
    return False


def restricted(
    model: FaultModel,
    sizes: str | None,
    kinds: str | None,
    behaviours: str | None,
    *,
    fixed_size: bool,
) -> FaultModel:
    """Validate the fault model and override it with command-line options. Raises ``Refused``.

    With ``fixed_size``, the sweep keeps the scenario's number of validators.
    """
    changes: dict[str, object] = {}
    if fixed_size:
        changes["sizes"] = ()
    if sizes:
        changes["sizes"] = tuple(map(_parse_validator_count, sizes.split(",")))
    for field, option, known in (
        ("kinds", kinds, (*drawn_kinds(FaultModel()), *RARE)),
        ("behaviours", behaviours, behaviours_of(FaultModel())),
    ):
        if text := option or ",".join(getattr(model, field)):
            source = f"--{field}" if option else f"explore.{field}"
            users_attacks = _parse_user_attacks(source, text) if field == "behaviours" else ()
            changes[field] = parse_known_names(source, text, (*known, *users_attacks))
    return msgspec.structs.replace(model, **changes)


def _parse_user_attacks(option: str, text: str) -> tuple[str, ...]:
    """The user's own attacks in a comma-separated list. Raises ``Refused`` for an invalid one."""
    names = tuple(name.strip() for name in text.split(",") if is_user_attack(name))
    for name in names:
        try:
            find_attack(name)
        except ConfigurationError as error:
            raise Refused(f"{option}: {error}") from None
    return names


def parse_known_names(option: str, text: str, known: tuple[str, ...]) -> tuple[str, ...]:
    """Parses a comma-separated list of names. Raises ``Refused`` for one not in ``known``."""
    listed = tuple(name.strip() for name in text.split(","))
    for name in listed:
        if name not in known:
            raise Refused(f'{option}: there is no "{name}"{did_you_mean(name, known)}')
    return listed


def _parse_validator_count(text: str) -> int:
    if not text.strip().isdecimal() or not 1 <= int(text) <= MAX_VALIDATORS:
        raise Refused(f'--sizes: expected numbers of validators, like 4,5,7, got "{text}"')
    return int(text)
