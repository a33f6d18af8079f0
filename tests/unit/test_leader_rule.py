"""The rule that names a view's leader has one owner, and committees have few sources.

A second copy of the rule, or a committee that is built from ids alone, silently names the wrong
leader as soon as a chain restricts its leaders.
"""

import re

from tests.sources import ROOT, SOURCES

TEXTS = {path.relative_to(ROOT).as_posix(): path.read_text("utf-8") for path in SOURCES}
SPECIFICATION = "chainsim/checks/pbft_specification/"  # an independent copy, on purpose
EXAMPLES = "chainsim/examples/"  # protocols of their own


def files_with(pattern, *, outside=()):
    files = (name for name, text in TEXTS.items() if re.search(pattern, text))
    return {name for name in files if not name.startswith(outside)}


def test_committees_come_only_from_a_genesis_or_their_predecessor():
    assert files_with(r"(?<![\w\"])Committee\((?!\))") == {
        "consensus/types.py",  # the successors
        "chainsim/trace/epochs.py",  # the checks' own successors
        "nodes/ledger/genesis.py",
        "scenarios/market/committee.py",  # the genesis, without its keys
        "consensus/declaring/own_leaders.py",  # a sample, of no chain
        # These files are read without their genesis, so they repeat what it says.
        "chainsim/results/history/evidence.py",
        "chainsim/report/replay/observed.py",
        "consensus/checkpoint_state.py",  # only for users' protocols: see the next test
    }


def test_nothing_takes_a_committee_from_a_checkpoint_but_its_ids():
    assert files_with(r"\bstate\.committee\b(?!\.ids)") == set()


def test_only_the_protocols_ask_a_committee_for_its_leader():
    asks_directly = r"(committee|newest)\.primary\(|(protocol|declared)\.leader\("
    allowed = ("consensus/", EXAMPLES, "chainsim/benchmark/replicas.py")  # runs PBFT
    assert files_with(asks_directly, outside=allowed) == set()


def test_only_the_rules_themselves_compute_a_turn_from_a_view():
    view_modulo = r"\b(view|term)\b[^\n%]{0,12} % (len\((?!style)|[\w.]*\b(n|seats)\b)"
    assert files_with(view_modulo, outside=(SPECIFICATION, EXAMPLES)) == {
        "consensus/types.py",
        "consensus/qbft/declaration.py",
        "chainsim/checks/safety/round_proposals.py",
    }
