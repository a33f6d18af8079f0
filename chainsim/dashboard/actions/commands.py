"""Executes the commands of the dashboard's ``:`` prompt, and describes their results.

A command injects a fault (``crash node=v1``), ends faults (``heal``), changes the load
(``rate 500``), or is a *verb*: an action such as ``pay 10 USD from a to b``, which sends one or
more transactions. The ledger answers each with a *receipt*. Every command is added to the run's
scenario, so that the run can be saved and repeated.
"""

from msgspec.structs import replace

from chainsim.dashboard.actions.command_syntax import (
    COMMANDS,
    command_named,
    read_verb,
    split_words,
    unknown_command_error,
    verb_from_fields,
)
from chainsim.dashboard.actions.live_faults import FaultSwitch, kind_of
from chainsim.dashboard.model.facts import BlockRow
from chainsim.dashboard.model.live_run import LiveRun
from chainsim.results.figures.highlights.fault_lines import revived_crashes
from chainsim.runs.live_business.live_rate import with_rate
from chainsim.runs.live_business.live_verbs import SentVerb
from chainsim.runs.live_business.recording import ended
from chainsim.support.exit_codes import Refused
from chainsim.support.text.quantities import long_duration
from chainsim.support.text.transactions import refusal_line
from chainsim.support.text.verbs import remark, shortfall, stop_reason, unfinished_change, with_unit
from nodes.byzantine import BEHAVIOURS
from nodes.ledger.transactions import decode_body
from nodes.ledger.values.codes import E_DUP
from scenarios.errors import ScenarioErrors
from scenarios.faults import FAULTS
from scenarios.faults.membership import VERB_OF, verb_table
from scenarios.loading.checking.implied import with_workloads
from scenarios.loading.converting.load_change import rate_with_unit
from scenarios.loading.cross_field_rules.rules import problems
from scenarios.loading.reading.applied_changes import changed_by_hand
from scenarios.loading.reading.fault_line import read_fault_line, stated_fault_table
from scenarios.plan.node_names import NodeNames
from scenarios.schema import Scenario
from scenarios.syntax.typed_line import unquoted
from scenarios.values.units import UnitError, parse_rate_or_zero, show_rate
from scenarios.verbs.outcome import VerbOutcome
from scenarios.verbs.spec import Verb, VerbError
from scenarios.verbs.table import VERBS
from scenarios.workload.verbs import Verbs


def execute(run: LiveRun, line: str, leader: str | None) -> str:
    """Executes a command and returns a message for the user. Raises ``Refused`` for a mistake.

    ``leader`` is the validator for which the word ``primary`` stands at present.
    """
    try:
        message = _dispatch(run, split_words(line) or [""], leader)
    except ScenarioErrors as error:
        raise Refused(str(error.errors[0])) from None
    except VerbError as error:
        raise Refused(str(error)) from None
    if run.drop_shipped_expectations():
        note = "the scenario's usual results are no longer required"
        return f"{message}; {note}" if message else note
    return message


def _dispatch(run: LiveRun, words: list[str], leader: str | None) -> str:
    kind, rest = command_named(words[0]), " ".join(words[1:])
    if run.REAL and run.over:
        raise Refused("the run is over")
    if kind in VERBS:
        debts = () if run.REAL else run.recording.live.debts
        return _start_verb(run, read_verb(kind, words[1:], debts, run.scenario), leader)
    if kind in VERB_OF:
        return _start_verb(run, _verb_of_fault(run, f"{kind} {rest}", leader), leader)
    if kind in FAULTS or kind in BEHAVIOURS:
        return _inject_fault(run, f"{kind} {rest}", leader)
    if kind == "rate":
        return _change_rate(run, unquoted(rest))
    if kind == "heal":
        return _heal(run, unquoted(rest))
    if kind in COMMANDS:  # such as undo, which the caller handles if it has no arguments
        raise Refused(f"expected nothing after `{kind}`")
    raise unknown_command_error(words[0])


def _verb_of_fault(run: LiveRun, line: str, leader: str | None) -> Verb:
    """Converts a change of membership or licence, typed in the syntax of a fault, to a verb."""
    # These changes don't heal, so the leader is not their default target: add-validator,
    # remove-validator and revoke-licence must name a node.
    fields = NodeNames.of(run.scenario).in_fault(stated_fault_table(line))
    fields = {key: leader if leader and name == "primary" else name for key, name in fields.items()}
    return verb_from_fields(verb_table(fields.pop("kind"), fields))


def _start_verb(run: LiveRun, typed: Verb, leader: str | None) -> str:
    """Validates a verb and starts it. Returns a warning about it, or an empty string."""
    kind = typed.kind
    if run.REAL:
        raise Refused(f"with --real, the prompt takes only faults and heal; {kind} in a simulation")
    if not (VERBS[kind].is_governance or run.simulation.genesis.accounts):
        raise Refused("this scenario has no accounts; chainsim run --live opens a market")
    if typed.expel:
        typed = replace(typed, expel=NodeNames.of(run.scenario).selector(typed.expel, leader))
    if typed.via:
        typed = replace(typed, via=NodeNames.of(run.scenario).selector(typed.via, leader))
    verb = run.recording.as_added(run.next_us, typed)
    scenario = run.continued()
    _validate(with_workloads(scenario, (*scenario.workload, Verbs(steps=(verb,)))))
    run.send(verb)
    return run.recording.warning(verb)


def _inject_fault(run: LiveRun, line: str, leader: str | None) -> str:
    """Parses and validates a fault, and adds it to the run. Returns a confirmation."""
    scenario, clock = run.continued(), run.model.info.clock
    fault = read_fault_line(line, scenario, run.next_us)
    begins_us = fault.begins_us()
    when = "its event" if begins_us is None else clock.at(begins_us, exact=True)
    # A fault with `ENDS_THEN`, such as a late start, always begins at time 0. It can still be added
    # while the run is at time 0.
    may_boot_again = fault.ENDS_THEN and run.now_us == 0
    if begins_us is not None and begins_us < run.next_us and not may_boot_again:
        raise Refused(f"{fault.kind} would begin in the past, at {when}")
    hits_leader_once = getattr(fault, "node", None) == "primary" and fault.every is None
    # If the current leader turns Byzantine right now, name it directly. Otherwise an extra run of
    # the scenario would be needed to find out who "primary" is.
    if leader and hits_leader_once and fault.makes_hostile() and begins_us == run.next_us:
        fault = replace(fault, node=leader)
    _validate(replace(scenario, faults=(*scenario.faults, fault)))
    run.inject(fault)
    planned, end = run.model.info.faults[-1], "on"
    if planned.until_us is not None:
        end = f"until {clock.at(planned.until_us, exact=True)}"
    if planned.until_us is None or fault.every is not None:
        if length_us := fault.length_us():
            end = f"{end}, for {long_duration(length_us)}"
        if fault.every is not None:
            end = f"{end} every {long_duration(fault.every)}"
    name = f"{fault.kind} of {planned.what}" if planned.what else fault.kind
    return f"{name} from {when} {end}{FaultSwitch(run).warning(fault)}"


def _change_rate(run: LiveRun, text: str) -> str:
    """Changes the rate of the scenario's load from now on. Returns a confirmation."""
    if run.REAL:
        raise Refused(
            "with --real, the prompt takes only faults and heal; set the rate with --rate"
        )
    try:
        per_hour = parse_rate_or_zero(rate_with_unit(text))
    except UnitError as error:
        raise Refused(f"rate: {error}") from None
    base, clock = run.recording.base, run.model.info.clock
    workloads, part = with_rate(base, run.next_us, per_hour)
    scenario = run.continued()
    _validate(with_workloads(scenario, (*workloads, *scenario.workload[len(base.workload) :])))
    message = f"the load stops at {clock.at(run.next_us)}"
    if part:
        rate = f"{show_rate(per_hour)} of {part.__struct_config__.tag}"
        message = f"{rate} from {clock.at(part.start)} until {clock.at(part.stop)}"
    run.replace_workloads(f"rate {text}", workloads)
    return message


def _validate(scenario: Scenario) -> None:
    """Raises ``Refused`` if the saved scenario would not load."""
    if errors := problems(changed_by_hand(scenario)):
        raise Refused(errors[0].message)


def _heal(run: LiveRun, name: str) -> str:
    """Ends all active faults, or those of the kind or the node ``name``."""
    name = name if name == "all" else NodeNames.of(run.scenario).selector(name)
    nodes_by_fault = {row.index: row.nodes for row in run.model.history.faults}
    # A crash whose node was restarted by other means has no end in the scenario, but is over.
    revived = revived_crashes(run.model.history)
    active = {}
    for index, fault in enumerate(run.scenario.faults):
        matches = name in (
            "",
            "all",
            fault.kind,
            *fault.selectors(),
            *nodes_by_fault.get(index, ()),
        )
        # ``ended`` gives None unless the fault is active and can end. Ask about one microsecond
        # later, to include a fault that was typed during the same pause.
        if matches and index not in revived and ended(fault, run.next_us + 1):
            active[index] = kind_of(fault)
    if not active:
        raise Refused("no such fault is active; Byzantine, triggered and repeated ones don't heal")
    when = run.model.info.clock.at(run.next_us, exact=True)
    run.end_live(*active)
    return f"healed at {when}: {', '.join(active.values())}"


def receipt_block(run: LiveRun) -> BlockRow | None:
    """The block that decided the latest typed verb; verbs without a block are skipped."""
    return next(filter(None, (_block_of(run, sent) for sent in run.recording.sent[::-1])), None)


def _block_of(run: LiveRun, sent: SentVerb) -> BlockRow | None:
    if sent.outcome is None or sent.outcome.receipt is None:
        return None
    return run.receipt_blocks.get(sent.outcome.receipt.height)


def receipts(run: LiveRun, count: int, *, is_paused: bool) -> tuple[tuple[str, str], ...]:
    """Describes the state of each of the latest ``count`` typed verbs, as (text, style)."""
    lines, latest = [], receipt_block(run)
    for verb, sent in zip(run.recording.verbs, run.recording.sent, strict=True):
        # Skip the verbs that lie ahead because the user has rewound the run. Verbs typed during one
        # pause are a microsecond apart, so allow one microsecond for each.
        if (verb.at or 0) < run.next_us + len(run.recording.verbs):
            result, style = _verb_status(run, sent, is_paused=is_paused)
            hint = " (r opens it)" if latest and _block_of(run, sent) is latest else ""
            lines.append((f"{with_unit(verb, run.model.subjects.units)}: {result}{hint}", style))
    return tuple(lines[-count:])


def _verb_status(run: LiveRun, sent: SentVerb, *, is_paused: bool) -> tuple[str, str]:
    # `original.run` tracks the verb's progress through its transactions; `outcome` is its end.
    outcome, original = sent.outcome, sent.original
    if original.run and original.run.candidacy:
        return f"WAITING: {sent.verb.spec.admit} must catch up before its seat is voted", "warn"
    if original.run and original.run.taking_effect:
        return f"WAITING: {unfinished_change(sent.verb)}", "warn"
    if outcome is None and not run.over:
        succeeded = original.run.succeeded if original.run else 0
        due_us = original.submissions[min(succeeded, len(original.submissions) - 1)].at_us
        state = "WAITING since" if due_us <= run.now_us else "due at"
        hint = " (Space continues)" if is_paused else ""
        return f"{state} {run.model.info.clock.at(due_us)}{hint}", "warn"
    if outcome is None:
        return "its sender got no receipt", "bad"
    parts = _ending(run, sent, outcome), remark(outcome, sent.verb, run.model.subjects.units)
    return "; ".join(filter(None, parts)), "ok" if outcome.ok else "bad"


def _ending(run: LiveRun, sent: SentVerb, outcome: VerbOutcome) -> str:
    """Describes how a verb ended, and in which block."""
    assert sent.original.run is not None
    step = sent.original.run.steps[outcome.position]
    # `seat` says what became of a change to the validator set. If an admission was withdrawn, the
    # receipt belongs to the node's registration, and says nothing about a vote.
    if outcome.seat == "withdrawn":
        return "✓ no vote was taken"
    if outcome.receipt is None:
        if outcome.ok:
            return "✓ no transaction was needed"
        if not outcome.code:
            return "its sender got no receipt"
        return f"✗ {stop_reason(outcome, sent.original.verb, step.plan)} ({outcome.code})"
    block = f"block {outcome.receipt.height}"
    # A sender's reference makes a verb idempotent: repeating the verb succeeds without effect.
    if outcome.ok and sent.first:
        return f"already done under this reference, in {block}"
    if outcome.ok and outcome.receipt.code == E_DUP:
        return f"already paid under this reference, says {block}"
    if outcome.ok and outcome.seat in ("taken", "lost", "configured"):  # It took effect later.
        return f"✓ ordered in {block}"
    if outcome.ok:
        return f"✓ final in {block}"
    if missing_amount := shortfall(outcome, sent.original.verb, run.model.subjects.units):
        return f"✗ {missing_amount} ({outcome.code}); settled in {block}"
    body = decode_body(step.operation)
    reason = refusal_line(outcome.code, outcome.detail, body, run.model.subjects)
    return f"✗ {reason}; refused in {block}"
