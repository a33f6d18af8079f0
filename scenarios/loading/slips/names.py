"""Finds the names in a scenario that probably misspell another of its names.

Two spellings of an owner or a city count as two. A fault of one then spares the other, and a limit
on the power of any one owner or city passes although it is broken. Names that differ in a number or
a label are never doubted, such as dc1 and dc2, or Bank A and Bank B.
"""

from collections.abc import Iterator, Mapping

from scenarios.derived_facts import ledger_nodes
from scenarios.errors import quoted
from scenarios.loading.checking.phase import Valid
from scenarios.loading.cross_field_rules.latencies import valid_matrix
from scenarios.loading.cross_field_rules.placement import first_city_fault
from scenarios.loading.slips.slip import Slip
from scenarios.market.genesis_merge import merged_genesis
from scenarios.market.node_groups import owner_of
from scenarios.places.city_names import city_fields
from scenarios.plan.newcomers import all_ledger_nodes
from scenarios.syntax.raw import Raw, steps_with_paths, tables_with_paths
from scenarios.syntax.shorthands import city_key
from scenarios.syntax.similar_names import similar_pairs


def added_id_slips(valid: Valid) -> Iterator[Slip]:
    """Find the entries that a variant adds to its base, but was probably meant to change."""
    for source in (valid.read.source, *valid.read.source.bases()):
        for path, (added, meant) in source.misspelt_ids.items():
            problem = f"{quoted(added)} is not in the base, so it is added"
            yield Slip((path,), f"{problem}; to change {quoted(meant)}, write that id", (added,))


def owner_slips(valid: Valid) -> Iterator[Slip]:
    """Find the owners that count as several although they are probably one."""
    paths: dict[str, str] = {}
    for path, table in _node_tables(valid.read.document):
        if table.get("owner"):
            paths.setdefault(table["owner"], f"{path}.owner")
    if not paths:
        return
    nodes = ledger_nodes(valid.scenario)
    # A node that states no owner is its own, and others may name it as theirs.
    for first, second in similar_pairs([*(node.id for node in nodes if not node.owner), *paths]):
        if second in paths:
            yield _two_spellings("owners", first, second, paths)
    for node in nodes:
        if node.id in paths and owner_of(node) != node.id:
            yield Slip(
                (paths[node.id], paths[owner_of(node)]),
                f'owner = "{node.id}" does not include the validator {node.id}, whose owner is '
                f'"{node.owner}"; if they are one group, give all of them that owner',
                (node.id,),
            )


def city_slips(valid: Valid) -> Iterator[Slip]:
    """Find the cities that count as several although they are probably one."""
    scenario, document = valid.scenario, valid.read.document
    if valid_matrix(scenario) is not None:
        return  # It must list every city in use, with latencies that tell the cities apart.
    paths: dict[str, str] = {}
    for path, holder, key in city_fields(document):
        paths.setdefault(holder[key], path)
    for path, step in steps_with_paths(document):
        if "city" in step:
            paths.setdefault(step["city"], f"{path}.city")
    if not paths:
        return
    hosting = [node.city for node in all_ledger_nodes(scenario)]
    included = (party.city for party in merged_genesis(scenario).parties if party.city)
    # A register may have hundreds of towns with similar names. They matter only to a city's fault.
    has_register = not {"genesis.parties", "genesis.balances"}.isdisjoint(
        valid.expanded.data_files.fields
    )
    compared = (
        hosting
        if has_register and not first_city_fault(scenario)
        else [*hosting, *paths, *included]
    )
    for first, second in similar_pairs({city_key(city): city for city in compared}.values()):
        if first in paths or second in paths:
            yield _two_spellings("cities", first, second, paths)


def _two_spellings(kind: str, first: str, second: str, paths: Mapping[str, str]) -> Slip:
    """The slip of two similar names. ``paths`` has the first field that states each name."""
    problem = f"{quoted(first)} and {quoted(second)} count as two {kind}"
    stating = tuple(paths[name] for name in (second, first) if name in paths)
    return Slip(stating, f"{problem}; if they are one, use one spelling", (second, first))


def _node_tables(document: Raw) -> Iterator[tuple[str, Raw]]:
    yield from tables_with_paths(document, "validators")
    yield from tables_with_paths(document, "observers")
