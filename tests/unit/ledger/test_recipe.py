"""A new transaction type that lacks an entry of its recipe fails here, with that entry's name."""

import pytest

from chainsim.checks.money.audit import RULES
from nodes.ledger.request_checks import access
from nodes.ledger.transactions import BODIES
from nodes.ledger.versions import LATEST_RULES
from scenarios.workload.market.features import FEATURES
from tests.sources import ROOT
from tests.stored.contract import Name
from tests.stored.manual import pinned
from tests.stored.releases import RELEASES, RULES_VERSIONS
from tests.unit.ledger.samples import SAMPLES

RELEASED_RULES = RULES_VERSIONS[RELEASES[-1]]


@pytest.mark.parametrize("name", BODIES)
def test_a_type_has_its_roles_its_audit_rule_and_its_sample(name):
    has_roles = any(row.transaction == name for row in access.ROWS)
    assert has_roles, f"add a row for {name} to nodes/ledger/roles.csv"
    assert BODIES[name] in RULES, f"add a rule for {name} to RULES in chainsim/checks/money/"
    assert SAMPLES.get(name), f"add a sample of {name} to tests/unit/ledger/samples.py"


def test_a_type_begins_with_a_rules_version_that_exists_and_was_not_released_without_it():
    released = pinned()
    for name, body in BODIES.items():
        if Name("transactions", name) not in released:
            assert body.SINCE > RELEASED_RULES, f"{name} needs SINCE = {RELEASED_RULES + 1}"
        assert body.SINCE <= LATEST_RULES, f"{name}: raise LATEST_RULES in nodes/ledger/versions.py"


def test_the_readme_of_the_ledger_describes_the_latest_rules():
    page = (ROOT / "nodes/ledger/README.md").read_text("utf-8")
    sentence = f"This page describes version {LATEST_RULES}"
    assert sentence in page, f'nodes/ledger/README.md must say "{sentence}", and what that adds'


def test_a_new_type_has_a_generator_that_earlier_rules_do_not_draw():
    for name, body in BODIES.items():
        if body.SINCE <= RELEASED_RULES:
            continue  # ``test_market.py`` covers the released types.
        if name in ("CONTRACT_CALL", "PAY_DUE"):
            continue  # These need a contract in the genesis, which no feature can add.
        features = {key: it for key, it in FEATURES.items() if name in it.kinds.split()}
        assert features, f"add a life cycle of {name} to FEATURES in scenarios/workload/market/"
        for key, feature in features.items():
            assert feature.since >= body.SINCE, f"`{key}` in FEATURES needs since={body.SINCE}"
