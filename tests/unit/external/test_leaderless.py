"""Outputs assume neither Raft's elections nor its time-outs of a user's protocol."""

from dataclasses import dataclass

import chainsim
from chainsim.results.story.facts import story_of
from chainsim.runs.vote_times import timeout_warning
from scenarios.loader import load_text

TEXT = """
schema = 2
name = "rounds"
duration = "60s"
validators = 3
disk.fsync = "100ms"
workload = [{ kind = "requests", rate = "1/s", start = "0s", stop = "1s" }]
[consensus]
protocol = "%s"
signatures = "fast"
request_timeout = "300ms"
view_change_timeout = "300ms"
"""


@dataclass
class Open:
    round: int


@dataclass
class Poll:
    slot: int


class Leaderless(chainsim.Node):
    """Stores and announces ever higher rounds, and decides nothing."""

    fault_model = "crash"

    def on_boot(self, records):
        self.round = 0
        self.on_timer("retry")

    def on_timer(self, name):
        self.round += 1
        self.store(Open(self.round))
        self.send(self.others, Open(self.round))
        self.send(self.others, Poll(1))
        self.set_timer("retry", 4 * self.timeout_us)

    def on_submit(self, token):
        pass

    def on_message(self, sender, message):
        pass


class LedOnce(Leaderless):
    def on_boot(self, records):
        self.set_leader(1, self.peers[0])
        super().on_boot(records)


def scenario(name):
    return load_text(TEXT % f"{__name__}:{name}")


def test_the_rounds_of_a_protocol_without_leaders_are_no_elections():
    run = chainsim.run(scenario("Leaderless"))
    last, stall = run.summary.service.periods[-1], run.summary.first_violation.stall
    assert (last.state, last.reason.kind) == ("stalled", "unexplained")
    assert run.summary.view_changes_attempted == 0
    assert "the network stood still" in story_of(run.summary, run.scenario).alarms
    assert stall.cause == "unknown"
    assert "(index 1)" in str(stall.observations)


def test_failed_elections_of_a_node_are_counted_but_not_blamed_on_a_guessed_timeout():
    reason = chainsim.run(scenario("LedOnce")).summary.service.periods[-1].reason
    assert (reason.elections > 10, reason.outlasted_us) == (True, 0)


def test_only_a_protocol_with_known_timeouts_gets_a_warning_about_them():
    assert timeout_warning(scenario("Leaderless")) == ""
    assert "give up on a leader after 150 ms" in timeout_warning(load_text(TEXT % "raft"))
