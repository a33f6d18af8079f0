"""Held messages, functions as filters, and the table of messages."""

from collections import Counter
from itertools import count

import pytest
import trio

from chainsim import run
from chainsim.cli import main
from chainsim.processes.local.feasibility import simulated_only
from chainsim.testing import Cluster, MessageRow, WrongUse, cluster
from consensus.messages import Message

pytestmark = pytest.mark.slow


@pytest.fixture(params=["datagram", "ordered", "tcp"])
def kit(request) -> Cluster:
    """A cluster on each kind of link."""
    return cluster(messages=True, settings={"network.transport": request.param})


def fates(kit: Cluster, type_: str = "commit", to: str = "r3") -> list[str]:
    return [row.fate for row in kit.messages if (row.type, row.to) == (type_, to)]


def is_commit(row: MessageRow) -> bool:
    return row.type == "commit"


@pytest.mark.parametrize("fields", [{"type": "commit"}, {"type": is_commit}])
def test_a_long_hold_loses_nothing_and_its_end_delivers(kit: Cluster, fields) -> None:
    held = kit.hold(to="r3", **fields)
    kit.submit("a")
    kit.run_for("40s")
    assert set(fates(kit)) == {"sent"}
    held.heal()
    kit.run_for("100ms")
    assert set(fates(kit)) == {"delivered"}
    assert not kit.dropped
    assert kit.history("r3") == ("a",)
    kit.check()
    assert kit.reproduces()


def test_only_an_ordered_link_keeps_later_messages_behind_a_held_one(kit: Cluster) -> None:
    kit.hold("prepare", from_="r1", to="r3", nth=1)
    kit.submit("a")
    kit.run_for("2s")
    link = [row for row in kit.messages if (row.from_, row.to) == ("r1", "r3")]
    prepare, commit = [row.fate for row in link if row.type in ("prepare", "commit")][:2]
    assert prepare == "sent"
    assert (commit == "delivered") == (kit.scenario.network.transport == "datagram")


@pytest.mark.parametrize("first", [0, 1])
def test_a_message_waits_for_both_of_its_holds(kit: Cluster, first: int) -> None:
    holds = [kit.hold("commit"), kit.hold("commit", to="r3", nth=2)]
    kit.submit("a")
    kit.run_for("50ms")
    holds.pop(first).heal()
    kit.run_for("50ms")
    assert fates(kit).count("sent") == (1, 3)[first]
    holds.pop().heal()
    kit.run_for("50ms")
    assert set(fates(kit)) == {"delivered"}


def test_a_later_hold_takes_over_the_messages_that_it_selects(kit: Cluster) -> None:
    everything = kit.hold(to="r3")
    kit.submit("a")
    kit.run_for("50ms")
    kit.hold("commit", to="r3")
    everything.heal()
    kit.run_for("50ms")
    assert set(fates(kit, "prepare")) == {"delivered"}
    assert set(fates(kit)) == {"sent"}


@pytest.mark.parametrize("first", [{"kind": "clog"}, {"kind": "mangle", "hold_until": "new-view"}])
def test_a_released_message_stays_held_by_a_rule_with_hold_until(first) -> None:
    kit = Cluster(cluster().scenario, messages=True)
    fault = kit.fault(to="r3", **first)
    kit.mangle("commit", to="r3", hold_until="new-view")
    kit.submit("a")
    kit.run_for("50ms")
    fault.heal()
    kit.run_for("50ms")
    assert fates(kit)[:2] == ["sent", "sent"]


@pytest.mark.filterwarnings("ignore:`drop` can't lose")
def test_a_function_is_asked_once_despite_retransmissions_and_replays(kit: Cluster) -> None:
    asked = []

    def note(row: MessageRow) -> bool:
        asked.append(row.message)
        return is_commit(row)

    kit.drop(note, from_="r1", to="r3")
    kit.submit("a")
    kit.run_for("450ms")
    kit.byzantine("r2", "silent", optional=True)  # makes the cluster replay its run
    assert asked == [row.message for row in kit.messages if (row.from_, row.to) == ("r1", "r3")]
    assert fates(kit).count("delivered") == 2


def test_the_choices_of_a_function_with_state_are_saved(kit: Cluster, tmp_path) -> None:
    calls = count(1)
    kit.delay(lambda _: next(calls) % 3 == 0, by="7ms", probability=0.5, to="random:2")
    kit.submit("a", "b")
    kit.settle()
    kit.save(tmp_path / "saved.toml")
    assert kit.scenario.faults[0].picks[:3] == (3, 6, 9)
    assert run(tmp_path / "saved.toml").digest == kit.digest


@pytest.mark.parametrize(
    ("function", "error"),
    [(lambda row: row.typo, AttributeError), (lambda row: (field for field in row), WrongUse)],
)
def test_an_error_in_a_function_stops_the_run_at_its_message(function, error) -> None:
    kit = cluster()
    kit.submit("a")
    kit.drop(lambda row: is_commit(row) and function(row), optional=True)
    with pytest.raises(error):
        kit.run_for("10s")
    assert kit.now_us < 100_000
    assert kit.reproduces()
    kit.heal()


@pytest.mark.parametrize(
    ("types", "fields", "error"),
    [
        (is_commit, {"nth": 2}, "remove `nth`"),
        ("commit", {"type": "prepare"}, "given twice"),
        ("commit", {"picks": [0]}, "at least 1"),
        (Message, {}, "name the type"),
    ],
)
def test_a_wrong_filter_is_refused(types, fields, error: str) -> None:
    with pytest.raises(WrongUse, match=error):
        cluster().hold(types, **fields)


@pytest.mark.trio
async def test_a_payment_of_an_async_test_waits_for_the_end_of_a_hold(network) -> None:
    async with network(messages=True) as net, trio.open_nursery() as nursery:

        async def pay() -> None:
            assert (await net.party("dealer-a").pay("1 PKR", to="dealer-b")).ok

        with net.hold(is_commit):
            nursery.start_soon(pay)
            await trio.sleep(0.2)
            assert set(fates(net)) == {"sent"}
            assert not net.final
    assert set(fates(net)) == {"delivered"}
    assert net.reproduces()


def test_the_summary_says_that_messages_were_held_back(capsys, tmp_path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    with pytest.raises(SystemExit, match=r"^0$"):
        main(["run", "--fault", "mangle type=commit to=v3 hold=true at=1s for=4s"])
    output = capsys.readouterr().out
    assert "all COMMIT messages to exchange-b were held back" in " ".join(output.split())


def test_real_processes_refuse_holds_and_picks() -> None:
    kit = cluster()
    kit.hold("commit", to="r3")
    kit.drop(is_commit, to="r2")
    kit.submit("a")
    kit.run_for("50ms")
    held, picked = simulated_only(kit.scenario)
    assert "can't hold selected messages" in held
    assert "count" in picked


def test_the_rows_agree_with_the_counters_and_fill_a_data_frame(kit: Cluster) -> None:
    pandas = pytest.importorskip("pandas")
    kit.crash("r3")
    kit.submit("a")
    kit.run_for("1s")
    frame = pandas.DataFrame(kit.messages)
    assert tuple(frame.columns) == MessageRow._fields
    assert Counter(frame["type"]) == kit.sent
    assert sum(frame["fate"] == "dropped") == kit.dropped.total() > 0
    assert [message.type for message in frame["message"]] == list(frame["type"])


def test_messages_that_were_not_kept_are_an_error() -> None:
    with pytest.raises(WrongUse, match="messages=True"):
        _ = cluster().messages


def test_a_users_message_may_have_its_own_field_called_type() -> None:
    class Vote(Message, frozen=True):
        type: int

    assert Vote(b"", 0, "r0", 7).type == 7
