"""The tiles agree with their figures, and the sentence below them names every cause."""

import pytest

from chainsim.dashboard.drawing.terminal import color_system
from chainsim.dashboard.model.vitals import Flow, Health, network_of, quorum_of, speed_health
from chainsim.dashboard.sentences.health import causes
from chainsim.dashboard.sentences.view_causes import view_change_cause
from scenarios.loader import load_text
from tests.unit.dashboard.support import TEXT, cause, finish, paused, screen, tile, until

SECOND = 1_000_000
SLOW_REPLIES = 'network.latency={kind="constant",value="40ms"}'


def under(*faults: str, at_us: int, settings: tuple[str, ...] = ()):
    overrides = [f"faults={list(faults)}", "workload[0].rate=4/s", *settings]
    return paused(load_text(TEXT, overrides=overrides), at_us)


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["qbft", "pbft"])
def test_the_network_is_stopped_only_in_the_outages_that_the_summary_has(protocol: str) -> None:
    settings = (f"consensus.protocol={protocol}", "workload[0].rate=2/s", SLOW_REPLIES)
    app = under("crash node=v0 at=300ms", at_us=0, settings=settings)
    stopped_us = []
    for at_us in range(300_000, 5 * SECOND, 10_000):
        until(app.run, at_us)
        if network_of(app.scene()).health is Health.STOPPED:
            stopped_us.append(at_us)
    assert stopped_us
    assert stopped_us == [
        at_us
        for outage in finish(app.run).service.outages()
        for at_us in range(300_000, 5 * SECOND, 10_000)
        if outage.from_us < at_us < outage.until_us
    ]


@pytest.mark.parametrize(
    ("fault", "slow"),
    [
        ("slow-fsync node=v2 factor=400", 1),
        ("slow node=v2 factor=2000", 1),
        ("link from=v2 latency=1s", 1),
        ("link node=v2 loss=30%", 1),
        ("link node=v2 bandwidth=8kbit", 1),
        ("slow-fsync node=v2 factor=2", 0),
        ("link node=v2 loss=1%", 0),
        ("mangle from=v2 type=status delay=1s", 0),
    ],
)
def test_a_validator_that_cannot_keep_up_is_no_spare(fault: str, slow: int) -> None:
    quorum = quorum_of(under(f"{fault} at=100ms", at_us=SECOND).scene())
    assert (quorum.voting, quorum.slow, quorum.spare) == (4, slow, 1 - slow)


def test_a_slow_disk_leaves_a_slow_spare_from_its_start_until_it_is_repaired() -> None:
    app = under("slow-fsync node=v2 factor=400 at=100ms for=1s", at_us=150_000)
    assert tile(screen(app, 80, 24), "quorum") == "SLOW SPARE; 4 vote, 1 slow"
    until(app.run, 4 * SECOND)
    assert quorum_of(app.scene()).spare == 1


def test_a_quorum_whose_links_decide_only_by_chance_is_unreliable() -> None:
    app = under("crash node=v3 at=100ms", "link from=v0 to=v1 loss=100% at=100ms", at_us=SECOND)
    assert tile(screen(app, 80, 24), "quorum") == "UNRELIABLE; too few links"


def test_requests_do_not_flow_beside_a_long_wait() -> None:
    settings = ("consensus.request_timeout=20s", "duration=60s")
    app = under("link node=all latency=700ms at=0s", at_us=5 * SECOND, settings=settings)
    speed = speed_health(app.scene())
    assert (speed.flow, speed.wait_us > 3 * SECOND) == (Flow.DELAYED, True)


def test_a_rule_for_the_messages_of_all_nodes_is_a_cause() -> None:
    app = under("mangle type=commit delay=10ms probability=50% at=100ms", at_us=SECOND)
    assert cause(screen(app, 80, 24)) == "50 % of COMMIT messages are delayed by 10 ms."


def test_a_takeover_is_explained_by_the_effect_on_the_old_leader() -> None:
    scene = under("link from=v0 latency=2s at=100ms", at_us=2 * SECOND).scene()
    assert view_change_cause(scene, scene.model.view_changes[0]) == (
        "as v0 was impaired (all outgoing messages delayed by 2 s)"
    )


def test_many_causes_are_shortened_but_all_named() -> None:
    faults = "slow node=v1 factor=3", "skew node=v1 by=1s", "link to=v3 loss=0.1%", "crash node=v2"
    app = under(*(f"{fault} at=100ms" for fault in faults), at_us=150_000)
    sentence = "v2 is down; slow CPU at v1; wrong clock at v1; 0.1 % lost at v3."
    assert cause(screen(app, 80, 24)) == sentence
    assert list(causes(app.scene()))[-4] == "v2 is down; slow CPU; wrong clock; 0.1 % lost."


@pytest.mark.parametrize(
    ("variables", "system"),
    [
        ({"TERM": "xterm-kitty"}, "256"),
        ({"TERM": "xterm"}, "standard"),
        ({"TERM": "xterm", "COLORTERM": "truecolor"}, "truecolor"),
        ({"TERM": "xterm-256color", "NO_COLOR": "1"}, None),
    ],
)
def test_the_terminal_gets_the_colours_that_it_has(monkeypatch, variables, system) -> None:
    monkeypatch.setattr("rich.console.WINDOWS", False)  # there, the console is asked instead
    for name in ("COLORTERM", "NO_COLOR"):
        monkeypatch.delenv(name, raising=False)
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    assert color_system() == system
