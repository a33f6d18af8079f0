"""What a transaction type means is declared beside its handler, and not in lists elsewhere.

To select types by a property, use a trait with ``types_with_trait``, a deal with ``types_of``, or
``RESTRAINTS``. A new type then joins the selection by its own declaration.
"""

import ast
from collections import Counter

import pytest

from nodes.ledger.transactions import BODIES
from tests.sources import ROOT, SOURCES

EXEMPT = (
    "nodes/ledger",
    "chainsim/checks/money",
    "chainsim/explore/generate",
    "scenarios/workload/market",
)
"""The ledger, its independent audit, and the generators."""

KNOWN = {
    "browse/restrictions": 1,
    "model/highlights": 1,
    "comparison/relations": 1,
    "highlights/acts": 1,
    "money/market": 1,
    "rows/attempts": 1,
    "rows/blocking": 3,
    "rows/register": 1,
    "rows/sales": 1,
    "live_business/recording": 1,
    "dispatch/arrears": 1,
    "dispatch/closing": 2,
    "dispatch/moves": 1,
    "dispatch/verb_waits": 1,
    "attack/plans": 1,
    "search/own_starts": 1,
    "text/receipts": 1,
    "text/subjects": 1,
    "plan/order": 2,
    "plan/unordered": 2,
    "cross_field_rules/planned_issues": 1,
    "verbs/cash_accounts": 1,
    "verbs/planner": 2,
    "verbs/register": 1,
    "verbs/upgrades": 1,
    "warning/market_warnings": 1,
    "workload/auction_book": 1,
    "workload/trades": 1,
}
"""The number of lists that remain in each module. They select a handler or a wording, or the bodies
whose fields the code beside them reads. Lower a number when you can, and raise none."""

CLASSES = {body.__name__ for body in BODIES.values()}


def types_in(node: ast.AST | None) -> set[str]:
    """The types that an item of a list names, as a string or as a class."""
    match node:
        case ast.Constant(str(name)) if name in BODIES:
            return {name}
        case ast.Name(name) | ast.Attribute(attr=name) if name in CLASSES:
            return {name}
        case ast.MatchClass(inner) | ast.MatchValue(inner):
            return types_in(inner)
        case ast.BinOp(left, ast.BitOr(), right):
            return types_in(left) | types_in(right)
        case (
            ast.Tuple(items)
            | ast.List(items)
            | ast.Set(items)
            | ast.Dict(items)
            | ast.MatchOr(items)
        ):
            return set().union(*map(types_in, items))
    return set()


def count_lists(node: ast.AST) -> int:
    """The number of lists of three or more types within a node."""
    if len(types_in(node)) >= 3:
        return 1
    return sum(map(count_lists, ast.iter_child_nodes(node)))


@pytest.mark.parametrize(
    ("source", "count"),
    [
        ('x = ("FREEZE", "PAUSE", "PARTY_BAR")', 1),
        ('x = {"FREEZE": 1, "PAUSE": 2, "PARTY_BAR": 3}', 1),
        ('x = {"FREEZE", "PAUSE"} | {"PARTY_BAR"}', 1),
        ("isinstance(body, tx.Bid | tx.Tender | Pause)", 1),
        ("match body:\n case tx.Bid() | tx.Tender() | tx.Pause(): pass", 1),
        ('x = ("FREEZE", "UNFREEZE", "other")', 0),
    ],
)
def test_the_scanner_finds_each_form_of_a_list(source, count):
    assert count_lists(ast.parse(source)) == count


@pytest.mark.slow
def test_no_new_list_of_types_stands_outside_the_ledger_its_audit_and_the_generators():
    counts = Counter()
    for path in SOURCES:
        if not any(path.is_relative_to(ROOT / folder) for folder in EXEMPT):
            counts[f"{path.parent.name}/{path.stem}"] += count_lists(ast.parse(path.read_bytes()))
    assert dict(+counts) == KNOWN, "declare the property on the types; see this module's docstring"
