"""The mechanical mutants of ``tools.mutation``: their sites, probes and limits."""

import ast
import signal
from functools import partial
from itertools import product
from typing import Any

import pytest

from tools.mutation import measure, patching, suite
from tools.mutation.sites import (
    ASSIGNMENT,
    BOUNDARY,
    GUARD,
    NEGATION,
    Site,
    located,
    parse,
    sites_of,
)

SOURCE = """
def check(amount):
    if amount == 4:
        raise ValueError

def pay(balance, amount):
    assert balance >= 0
    fee = 1
    check(amount)
    if not 0 < amount <= balance:
        return None
    balance -= amount + fee
    return balance
"""
SITES = [it for it in sites_of("", ast.parse(SOURCE), {"check"}) if it.function == "pay"]


def outcome(site: Site, edit: patching.Edit, probes: object, *arguments: int) -> object:
    names: dict[str, Any] = {"_mutation_probes_": probes}
    exec(compile(patching.edited(ast.parse(SOURCE), [site], edit), "", "exec"), names)
    try:
        return names["pay"](*arguments)
    except ValueError:
        return "refused"


def test_mutation_sites_exclude_assertions_and_first_assignments():
    assert [(site.line, site.operator) for site in SITES] == [
        (9, GUARD),
        (10, GUARD),
        *[(10, NEGATION), (10, BOUNDARY)] * 2,
        (12, ASSIGNMENT),
    ]


@pytest.mark.slow
@pytest.mark.parametrize("site", SITES, ids=lambda site: site.name)
def test_probe_keeps_behaviour_and_records_every_input_that_the_mutant_would_change(site: Site):
    changed, noted, inputs = set(), set(), set(product(range(5), repeat=2))
    for arguments in inputs:
        probes = patching.Probes()
        right = outcome(site, lambda node, _: node, None, *arguments)
        assert outcome(site, partial(patching.probed, index=0), probes, *arguments) == right
        if probes.reached:
            noted.add(arguments)
        if outcome(site, patching.mutated, None, *arguments) != right:
            changed.add(arguments)
    assert set() < changed <= noted < inputs


@pytest.mark.acceptance
def test_mutant_runs_in_a_subprocess_and_leaves_the_parent_process_unchanged():
    file = "consensus/qbft/agreement.py"
    sites = sites_of(file, parse(file), set())
    site = next(it for it in sites if (it.function, it.operator) == ("_vote", NEGATION))
    probed = measure.isolated(partial(measure.probe, [site], "qbft", 0, 0.001))
    seeds = measure.turns(site, {"qbft": probed}, 60)
    assert [(turn.seed, turn.changed) for turn in seeds] == [(0, True)]
    assert measure.isolated(partial(measure.explore, site, seeds, 60))["seed"] == 0
    assert measure.isolated(partial(measure.explore, site, seeds, 0)) == {}
    assert measure.isolated(partial(measure.probe, [site], "qbft", 0, 0.001))["alarms"] == []


def test_mutant_in_shared_code_alternates_pbft_and_qbft_seeds_until_time_runs_out():
    site = SITES[0]._replace(file="consensus/common/core.py")
    probes = {
        "pbft": {"seeds": [(0, 20, []), (1, 20, [site.name])]},
        "qbft": {"seeds": [(0, 15, [site.name]), (1, 15, [])]},
    }
    assert measure.turns(site, probes, 60) == [
        ("pbft", 0, 20, False),
        ("qbft", 0, 15, True),
        ("pbft", 1, 20, True),
    ]


@pytest.mark.slow
def test_mutant_in_shared_code_that_pbft_and_qbft_never_run_gets_all_its_time_under_raft():
    site = SITES[0]._replace(file="consensus/common/submitter.py")
    probes = {
        "pbft": {"seeds": [(0, 20, [])]},
        "qbft": {"seeds": [(0, 20, [])]},
        "raft": {"seeds": [(0, 30, []), (1, 30, [site.name])]},
    }
    assert measure.turns(site, probes, 60) == [("raft", 0, 30, False), ("raft", 1, 30, True)]


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:.*multi-threaded:DeprecationWarning")  # xdist has a thread
def test_tests_run_only_in_the_files_that_a_mutant_changes_and_name_the_first_failure():
    file, tests = "consensus/common/self_checks/containers.py", "tests/unit/pbft/test_containers.py"
    sites = sites_of(file, parse(file), set())
    site = next(it for it in sites if (it.function, it.operator) == ("in_window", BOUNDARY))
    paths = [tests, "tests/unit/consensus/test_causes.py"]
    probed = measure.isolated(partial(suite.probe_tests, [site], paths))
    assert probed == {"files": {site.name: [tests]}, "failed": []}
    result = measure.isolated(partial(suite.first_failure, site, [tests]))
    assert result["failed_test"].startswith(f"{tests}::test_window_excludes")


@pytest.mark.filterwarnings("ignore:.*multi-threaded:DeprecationWarning")  # xdist has a thread
def test_hang_is_stopped_and_not_counted_as_found():
    def hang() -> measure.Result:
        signal.setitimer(signal.ITIMER_PROF, 0.01)
        while True:
            pass

    assert measure.isolated(hang) == {"stopped": "time limit"}


def test_saved_mutant_is_located_at_the_nearest_line_with_the_same_code():
    old = Site("a.py", 10, 4, GUARD, 0, "pay", "if late:")
    near, far, other = old._replace(line=13), old._replace(line=2), old._replace(code="if due:")
    assert located(old, [other, far, near]) == near
    assert located(old, [other]) is None
