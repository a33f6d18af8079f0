"""Validates the changes of consensus settings that a scenario plans (its *retunings*).

The settings after a change must pass the rules of ``[consensus]``. They must also let a healthy
network decide a block, because only a further block could change them back.
"""

from collections.abc import Collection, Iterator

from msgspec.structs import replace

from consensus.settings import LONGEST_US, Settings
from scenarios.derived_facts import conduct, protocol_declaration, seats
from scenarios.errors import ScenarioError
from scenarios.loading.cross_field_rules.leaders import leader_problems
from scenarios.loading.cross_field_rules.protocol import is_variant, timing_problems
from scenarios.market.committee import keyless_committee
from scenarios.plan.retuning import with_changes
from scenarios.plan.seats import planned_retunings
from scenarios.schema import Scenario
from scenarios.tables.configure_spec import Configure
from scenarios.tables.qbft_spec import NO_LEADERS, has_besu_rules
from scenarios.values.units import show_duration


def retuning_problems(scenario: Scenario) -> Iterator[ScenarioError]:
    """Yield the errors in the planned changes of an otherwise valid scenario."""
    before = scenario
    for retuning in planned_retunings(scenario):
        errors = list(change_problems(before, retuning.written, retuning.sent))
        for error in errors:
            yield replace(error, path=f"{retuning.path}.{error.path}".rstrip("."))
        if not errors:
            before = with_changes(before, retuning.sent)


def change_problems(
    before: Scenario, change: Settings, sent: Settings, known: Collection[str] = ()
) -> Iterator[ScenarioError]:
    """Yield the errors in one change. An error's path is the setting at fault, or empty.

    ``before`` is the scenario with the settings that are in force before the change. ``change`` is
    as the user wrote it. In ``sent``, selectors of leaders, such as ``role:bank``, are replaced by
    ids. ``known`` has the ids of further validators, which the scenario doesn't name.
    """
    protocol = before.consensus.protocol
    if not (protocol_declaration(before).follows_settings or is_variant(protocol)):
        remedy = "choose pbft or qbft, or declare follows_settings in a protocol of your own"
        yield ScenarioError("", f"{protocol} can't change settings on a running chain; {remedy}")
        return
    if not change.stated:
        yield ScenarioError("", f"expected one of {', '.join(Configure.__struct_fields__)}")
        return
    if change.leaders is not None and has_besu_rules(before.consensus.qbft):
        yield ScenarioError("leaders", NO_LEADERS)
        return
    after = with_changes(before, change)
    # A stored chain may have begun with a value that is refused today. Only errors that the change
    # introduces are reported.
    old_errors = set(timing_problems(before))
    errors = [error for error in timing_problems(after) if error not in old_errors]
    for field, value in change.stated.items():
        if field.endswith("_us") and value > LONGEST_US:
            errors.append(ScenarioError(field.removesuffix("_us"), "expected at most 30 years"))
    # A value out of range makes the planned transaction unreadable. The leaders in ``sent`` are
    # then unresolved, and can't be checked.
    if change.leaders and not errors:
        errors += leader_problems(after, known, sent.leaders)
    yield from map(_restated, errors) if errors else _lock_problems(after)


def _restated(error: ScenarioError) -> ScenarioError:
    """Turn an error about ``[consensus]`` into one about the change that causes it."""
    setting = error.path.removeprefix("consensus.")
    if setting.partition("[")[0] in Configure.__struct_fields__:
        return ScenarioError(setting, error.message)
    if setting == "protocol":
        return ScenarioError("leaders", f"the protocol can't follow this list: {error.message}")
    problem = f"{error.path} can't change, and would be too short: {error.message}"
    return ScenarioError("", f"{problem}; state a time-out within that cap")


def _lock_problems(after: Scenario) -> Iterator[ScenarioError]:
    """Report settings under which no leader could put a transaction into a block."""
    rules, leaders = conduct(after), keyless_committee(after).leaders
    costs_us = [
        node.cpu.execute if node.cpu and node.cpu.execute is not None else after.cpu.execute
        for node in seats(after)
        if node.id in leaders
    ]
    if rules.max_build_us and not rules.block_txs(1, min(costs_us)):
        yield ScenarioError(
            "",
            f"with a block_interval of {show_duration(after.consensus.block_interval)}, "
            f"qbft.max_build_percent leaves {show_duration(rules.max_build_us)} to build a block, "
            f"but one transaction takes {show_duration(min(costs_us))}, so no block could undo "
            "this change; choose a longer interval",
        )
