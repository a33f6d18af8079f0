"""Summary and dashboard say rightly who can vote, in generated runs and in chosen ones."""

import re
from collections import Counter

import pytest
from msgspec import UNSET
from msgspec.structs import replace

from chainsim.dashboard.app import App
from chainsim.report.replay.observed import read_summary
from chainsim.report.wording.summary.overview import overview_of
from chainsim.report.wording.summary.table import Row
from chainsim.results.judging.outcome import outcome_of
from chainsim.runs.build import build
from chainsim.trace.inability import Inability
from consensus.common.membership import Membership
from scenarios.loader import load_text
from tests.cases import sized
from tests.properties.voter_relations import (
    GOSSIP,
    PBFT,
    QBFT,
    VIA_V3,
    contradictions,
    generate,
    text_of,
)
from tests.unit.cli.printed import told
from tests.unit.dashboard.support import cause, live, screen, tile, until
from tests.unit.report.conftest import recorded

pytestmark = pytest.mark.slow

BRIEFLY = 'at = "1s", for = "2s"'
FAILED_ONCE = (2094, 4125, 4162)
"""Seeds with flapping links in a halt, a full disk under Besu, and a diverged relay."""
NEW_DISK = (
    'kind = "crash", mode = "amnesia", node = "v3", at = "2s", for = "200ms"',
    'kind = "rotate-key", node = "v3", at = "2300ms"',
)


def scenario_of(text, *settings):
    return load_text(text, overrides=("workload[0].rate=2/s", *settings))


def run(folder, text, *settings):
    return read_summary(recorded(folder, scenario_of(text, *settings)))


def frame(text, at_s):
    app = App(live(load_text(text)), 1_000)
    until(app.run, at_s * 1_000_000)
    return screen(app, 120, 36)


def as_older_run(summary):
    return replace(summary, service=replace(summary.service, voters=UNSET))


@pytest.mark.parametrize("seed", [*range(sized(1, 200)), *FAILED_ONCE])
def test_outputs_count_the_same_voters_and_no_block_is_decided_without_a_quorum(seed, tmp_path):
    seen = Counter()
    assert list(contradictions(generate(seed), tmp_path, seen)) == []
    assert seen["moments"] > 2


@pytest.mark.parametrize(
    ("protocol", "words"),
    [
        (GOSSIP, "NO SPARE; 4 vote, need 3; it needs v0"),
        (QBFT, "LOST; too few links; 4 run, need 3"),
    ],
)
def test_validators_behind_a_bridge_take_part_only_with_gossip(protocol, words):
    star = f'kind = "partition", groups = [["v1"], ["v2"], ["v3"]], bridge = ["v0"], {BRIEFLY}'
    assert tile(frame(text_of(protocol, 4, star), 2), "quorum") == words


@pytest.mark.parametrize(
    "loss",
    ['kind = "link", loss = 1.0', 'kind = "mangle", drop = true', 'kind = "mangle", hold = true'],
)
def test_record_counts_a_validator_whose_messages_are_all_lost(loss, tmp_path):
    faults = f'{loss}, from = "v2", {BRIEFLY}', f'kind = "crash", node = "v3", {BRIEFLY}'
    summary = run(tmp_path, text_of(PBFT, 7, *faults), "workload[0].stop=3s")
    unable = summary.service.voters.out_at(2_000_000)
    assert unable == {"v2": Inability.CUT_OFF, "v3": Inability.DOWN}
    for version in (summary, as_older_run(summary)):
        assert told(version).startswith("The network kept serving.")


def test_one_way_cuts_that_let_blocks_be_decided_are_no_outage(tmp_path):
    faults = (
        f'kind = "link", loss = 1.0, from = "v3", to = ["v1", "v2"], {BRIEFLY}',
        f'kind = "link", loss = 1.0, from = "v1", to = "v0", {BRIEFLY}',
    )
    summary = run(tmp_path, text_of(PBFT, 4, *faults))
    assert summary.finality_us.max < 200_000
    assert summary.service.outages() == []


def test_validator_that_left_the_view_alone_is_named_until_the_others_follow(tmp_path):
    deaf = f'kind = "link", loss = 1.0, from = ["v0", "v1", "v2"], to = "v3", {BRIEFLY}'
    text = text_of(PBFT + VIA_V3, 4, deaf, 'kind = "restart", node = "v3", at = "4s"')
    summary = run(tmp_path, text)
    since = summary.clock.time(summary.service.voters.alone["v3"])
    assert f"not voting v3 since {since}: it waits in a later view than the others |" in told(
        summary
    )
    assert cause(frame(text, 5)) == "v3 is waiting alone for a new leader."
    joined = text_of(PBFT + VIA_V3, 4, deaf, 'kind = "crash", node = "v2", at = "4s"')
    assert "not voting" not in told(run(tmp_path, joined))


@pytest.mark.parametrize("protocol", [PBFT, QBFT])
def test_diverged_validator_votes_again_with_a_new_disk_and_key(protocol, tmp_path):
    faults = (
        'kind = "diverge", node = "v3", at = "0s"',
        *NEW_DISK,
        'kind = "crash", node = "v2", at = "5200ms"',
    )
    text = text_of(protocol, 4, *faults)
    # The key takes effect after a window of blocks, and QBFT waits in each turn of v3.
    summary = run(tmp_path, text, "consensus.window=4")
    reasons = [each.why for each in summary.service.voters.exclusions if each.node == "v3"]
    assert reasons == [Inability.MUTED, Inability.DOWN, Inability.KEY_LOST]
    assert summary.service.time_us("no-quorum") == 0
    assert not any(map(summary.is_muted, summary.nodes))
    assert ", and stopped voting until its data was replaced; " in told(summary)


def test_validator_whose_new_key_lacks_a_quorum_does_not_count(tmp_path):
    text = text_of(PBFT, 4, *NEW_DISK, 'kind = "crash", node = "v2", at = "2s", for = "2s"')
    summary = run(tmp_path, text)
    assert summary.service.time_us("no-quorum") == 2_000_000
    for version in (summary, as_older_run(summary)):
        assert re.search(r"no quorum [^|]*v2[^|]* down[^|]* without a valid key", told(version))


@pytest.mark.parametrize(("removed", "is_exceeded"), [("v1", False), ("v3", True)])
def test_cheats_are_compared_with_the_tolerance_of_their_own_set(removed, is_exceeded, tmp_path):
    cheats = 'kind = "byzantine", behaviour = "false-reply", nodes = ["v1", "v2"]'
    text = text_of(PBFT, 7, cheats, f'kind = "remove-validator", node = "{removed}", at = "1s"')
    summary = run(tmp_path, text, "workload[0].stop=2s")
    size, tolerated = (6, 1) if is_exceeded else (7, 2)
    row = Row("faulty", f"2 of {size} validators (v1, v2); the network tolerates {tolerated}")
    for version in (summary, as_older_run(summary)):
        overview = overview_of(version)
        assert row in (overview.figures if is_exceeded else overview.details)


ADDED = 'kind = "add-validator", node = "new", at = "1s"'
V3_DOWN = 'kind = "crash", node = "v3", at = "500ms"'
FAR = 'kind = "link", to = "new", latency = "1s", at = "500ms", until = "3s"'


def newcomer_exclusions(summary):
    return [each for each in summary.service.voters.exclusions if each.node == "new"]


@pytest.mark.parametrize("protocol", sized([PBFT], [PBFT, QBFT]), ids=lambda it: it[12:16])
def test_new_member_is_a_voter_only_once_it_has_caught_up(protocol, tmp_path):
    text = text_of(protocol + "\nwindow = 4", 4, ADDED, V3_DOWN, FAR)
    summary = run(tmp_path, text)
    (late,) = newcomer_exclusions(summary)
    assert late.why is Inability.CATCHING_UP
    assert list(summary.service.spans("no-quorum")) == [(late.from_us, late.until_us)]
    assert "3 of 5 could vote, 4 needed (v3 down; new not caught up) |" in told(summary)
    app = App(live(scenario_of(text)), 1_000)
    until(app.run, (late.from_us + late.until_us) // 2)
    assert "new is not caught up" in cause(screen(app, 140, 30)).partition("No quorum: ")[2]


def test_new_member_that_is_cut_off_is_excluded_by_its_links(tmp_path):
    text = text_of(PBFT + "\nwindow = 4", 4, ADDED, 'kind = "isolate", node = "new", at = "500ms"')
    summary = run(tmp_path, text)
    assert [each.why for each in newcomer_exclusions(summary)] == [Inability.CUT_OFF]
    assert summary.service.outages() == []


def test_newcomer_that_a_bug_keeps_behind_still_fails_the_liveness_check(monkeypatch):
    enter = Membership.ended

    def ended(self, certified):
        if self.core.id != "new":
            enter(self, certified)

    monkeypatch.setattr(Membership, "ended", ended)
    monkeypatch.setattr(Membership, "jumped", lambda self, certified: None)
    result = build(load_text(text_of(PBFT + "\nwindow = 4", 4, ADDED, V3_DOWN))).run()
    (behind,) = newcomer_exclusions(result)
    assert (behind.why, behind.until_us) == (Inability.CATCHING_UP, None)
    assert "liveness" in outcome_of(result).violated
