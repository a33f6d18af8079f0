"""Describes a scenario in the terminal without running it, for ``chainsim show``.

The sections list its participants, the groups of validators that could halt or fork the network,
its planned load and faults, and the results that it expects.
"""

from collections.abc import Iterable, Iterator
from operator import attrgetter
from typing import Final

from rich.console import Console, ConsoleOptions, Group, RenderableType, RenderResult
from rich.padding import Padding
from rich.text import Text

from chainsim.report.terminal.layout import borderless_table, section
from chainsim.report.terminal.seats import committee_view
from chainsim.report.terminal.timeline_chart import timeline
from chainsim.results.figures.validators.coalitions import Sitting, members_at, sittings
from chainsim.results.judging.expectations import expected_receipts_text, metric_wanted
from chainsim.results.values.summary import IGNORED
from chainsim.support.text.amounts import scenario_units
from chainsim.support.text.foreign import sanitise_text
from chainsim.support.text.parties import party_label
from consensus.declaring.external import command_of
from scenarios.market.genesis import has_assets
from scenarios.market.genesis_merge import merged_genesis
from scenarios.places.sites import NEAREST, entry_nodes, party_standbys
from scenarios.plan.later_settings import retuned_scenarios
from scenarios.schema import Scenario, Validator
from scenarios.support import shell
from scenarios.support.short_lists import join_capped
from scenarios.syntax.party_names import obscured_names
from scenarios.tables.metrics import METRICS
from scenarios.tables.table import ROLES
from scenarios.values.money import parse_amount
from scenarios.values.units import show_duration

MAX_LISTED_VALIDATORS: Final = 30
"""The maximum number of validators listed individually; more are grouped by role and city."""
MAX_LISTED_PARTIES: Final = 50
"""The maximum number of parties listed for one role."""


class ScenarioView:
    """Renders a scenario's participants and schedule for ``chainsim show``."""

    def __init__(self, scenario: Scenario, simulated_only: tuple[str, ...] = ()) -> None:
        """``simulated_only`` describes the faults that a run of real processes can't have."""
        self._scenario = scenario
        self._simulated_only = simulated_only

    def __rich_console__(self, console: Console, options: ConsoleOptions) -> RenderResult:
        scenario = self._scenario
        title = Text(scenario.name, style="bold")
        if scenario.title:
            title.append(f": {scenario.title}", style="not bold")
        yield title
        if scenario.description:
            # Rewrap each paragraph to the terminal's width.
            for paragraph in scenario.description.split("\n\n"):
                yield Padding(Text(" ".join(paragraph.split())), (0, 0, 0, 2))
        if scenario.tags:
            yield Text(f"  tags: {', '.join(scenario.tags)}", style="dim")
        if (command := command_of(scenario.consensus.protocol)) is not None:
            needs = f"external; it runs only with --exec {shell.quote(sanitise_text(command))}"
            yield section("Protocol", Text(needs))
        yield section("Participants", _participants(scenario))
        yield section("Who can halt or fork it", Group(*_coalitions(scenario)))
        drawn = timeline(scenario, options.max_width - 2, plain=options.ascii_only)
        yield section("Load and faults over time", drawn)
        yield section("Expected", Text("\n".join(_expectation_phrases(scenario))))
        if self._simulated_only:
            faults = Text("\n".join(self._simulated_only))
            yield section("Only in a simulation, not with --real", faults)


def _participants(scenario: Scenario) -> RenderableType:
    if len(scenario.validators) > MAX_LISTED_VALIDATORS:
        rows = list(_grouped_validators(scenario.validators))
    else:
        rows = [(node.id, node.name, node.role, node.city) for node in scenario.validators]
    for observer in scenario.observers:
        role = f"{observer.role}, {'light ' if observer.light else ''}observer"
        rows.append((observer.id, observer.name, role, observer.city))
    has_names = any(name for _, name, _, _ in rows)
    # Roles and cities get columns only in a market, or if the nodes differ in them.
    has_roles = has_assets(scenario) or len({row[2:] for row in rows}) > 1
    table = borderless_table(
        "validator", *(["name"] if has_names else []), *(["role", "city"] if has_roles else [])
    )
    table.columns[0].style = "bold"
    for id_, name, role, city in rows:
        table.add_row(id_, *([name] if has_names else []), *([role, city] if has_roles else []))
    parties = _parties(scenario)
    lines = [*([f"clients: {parties}"] if parties else []), *_entry_and_standby_lines(scenario)]
    return Group(table, Text("\n".join(lines), style="dim")) if lines else table


def _entry_and_standby_lines(scenario: Scenario) -> Iterator[str]:
    """Yields a line for each set of parties that send their transactions through the same nodes,
    or that switch to a standby site in the same city after the same time."""
    routes = entry_nodes(scenario)
    alike: dict[str, list[str]] = {}
    for party, via in routes.own.items():
        alike.setdefault(f"via {', '.join(via) or 'all validators'}", []).append(party)
    if scenario.clients and scenario.clients.via:
        via = ("the nearest node",) if scenario.clients.via == NEAREST else routes.default
        alike.setdefault(f"via {', '.join(via)}", []).append("all others" if routes.own else "all")
    standbys = party_standbys(scenario)
    for party in (spec.id for spec in merged_genesis(scenario).parties if spec.id in standbys):
        standby = standbys[party]
        site = f"with a standby in {standby.city} after {show_duration(standby.after)}"
        alike.setdefault(site, []).append(party)
    for how, ids in alike.items():
        yield f"clients {how}: {join_capped(ids, MAX_LISTED_PARTIES)}"


def _grouped_validators(validators: Iterable[Validator]) -> Iterator[tuple[str, str, str, str]]:
    """One row without a name per role and city: the validator count, and the first and last id."""
    groups: dict[tuple[str, str], list[str]] = {}
    for validator in validators:
        groups.setdefault((validator.role, validator.city), []).append(validator.id)
    for (role, city), ids in groups.items():
        yield f"{len(ids)}: {ids[0]} to {ids[-1]}" if len(ids) > 1 else ids[0], "", role, city


def _parties(scenario: Scenario) -> str:
    """Lists the parties that aren't validators, by role."""
    validator_ids = {validator.id for validator in scenario.validators}
    spec = merged_genesis(scenario)
    names = obscured_names(spec.parties)
    roles: dict[str, list[str]] = {}
    for party in spec.parties:
        if party.id not in validator_ids:
            roles.setdefault(party.role or "investor", []).append(party_label(party.id, names))
    words = [
        ids[0] if ids == [role] else f"{join_capped(ids, MAX_LISTED_PARTIES)} ({role})"
        for role, ids in roles.items()
    ]
    # A crowd is a number of generated accounts that share a prefix.
    words += [f"{crowd.count or 0:,} accounts {crowd.id}/…" for crowd in spec.crowds]
    return "; ".join(words)


def _coalitions(scenario: Scenario) -> Iterator[RenderableType]:
    """Yields who can halt or fork the first validator set, and the set after each planned change
    of its members or leaders."""
    retunings = [each for each in retuned_scenarios(scenario) if each.settings.leaders is not None]
    stages = list(sittings(scenario))
    for at_us, *_ in retunings:
        stages.append(Sitting(at_us, "with new leaders", members_at(scenario, at_us)))
    for stage in sorted(stages, key=attrgetter("from_us")):
        earlier = [each.scenario for each in retunings if each.at_us <= stage.from_us]
        if not stage.change:
            yield committee_view(scenario, stage.members)
        else:
            label = f"{stage.change} (ordered at {show_duration(round(stage.from_us, -3))})"
            yield committee_view(earlier[-1] if earlier else scenario, stage.members, label)


def _expectation_phrases(scenario: Scenario) -> Iterable[str]:
    """Yields a phrase for each expectation in the scenario's table ``expect``."""
    expect = scenario.expect
    yield f"safety {expect.safety}" if expect.safety != IGNORED else "safety not required"
    within = f", within {show_duration(expect.within)} of the last heal" if expect.within else ""
    liveness = expect.liveness if expect.liveness != IGNORED else "not required"
    yield f"liveness {liveness}{within}"
    if expect.checks:
        yield f"own checks {', '.join(expect.checks)}"
    if expect.sometimes:
        yield f"sometimes {', '.join(expect.sometimes)}"
    for verb, groups in (("halt", expect.halt_alone_never), ("fork", expect.fork_alone_never)):
        for group in groups or ():
            who = f"{group} can't" if group in ROLES else f"no {group} can"
            yield f"{who} {verb} it alone"
    if expect.max_downtime_per_year is not None:
        yield f"downtime per year at most {show_duration(expect.max_downtime_per_year)}"
    if expect.compares:
        yield "shown beside the same run without its faults"
    if expect.min_height is not None:
        yield f"at least height {expect.min_height:,}"
    if expect.max_view_changes is not None:
        limit = expect.max_view_changes
        noun = "view changes" if limit > 1 else "view change"
        yield f"at most {limit} {noun}" if limit else "no view change"
    if expect.finality_p99 is not None:
        yield f"finality p99 at most {show_duration(expect.finality_p99)}"
    if expect.obligations is not None:
        yield f"obligations {expect.obligations}"
    if expect.culprits is not None:
        yield f"proven guilty: {', '.join(expect.culprits) or 'nobody'}"
    for row in expect.receipts:
        sender = f" of {row.sender}" if row.sender is not None else ""
        yield f"receipts {row.tx} {row.code}{sender}: {expected_receipts_text(row)}"
    units = scenario_units(scenario)
    for balance in expect.balance:
        where = "" if balance.partition == "free" else f" ({balance.partition})"
        amount = parse_amount(balance.amount)
        yield f"balance {balance.account}{where}: {units.text(amount.minor, amount.asset)}"
    for metric in expect.metric:
        label = metric.name if metric.is_of_contract else METRICS[metric.name].label
        yield f"{label} {metric_wanted(metric)}"
