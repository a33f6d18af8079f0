"""``show --at`` and ``Chain.at`` find the right block, or refuse with a remedy."""

import datetime
import gc
import json
import shutil
from pathlib import Path

import pytest

import chainsim
from chainsim.api.browsing import chain_of_run
from chainsim.support.exit_codes import Refused
from tests.unit.chain.browse.market import day, market, sent, transfer
from tests.unit.chain.edits import execute
from tests.unit.cli.printed import invoke

pytestmark = pytest.mark.slow

STORED = Path(__file__).parents[3] / "stored"


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    """Six blocks: three on Friday 5 March, and three on Monday."""
    steps = {
        "2027-03-05T00:00:00": day(5),
        "2027-03-05T10:00:00": transfer(),
        "2027-03-05T23:59:00": transfer(),
        "2027-03-08T00:00:00": day(8),
        "2027-03-08T10:00:00": sent("cb", "FREEZE", party="elm", order="court"),
        "2027-03-08T11:00:00": sent("ash", "ACCOUNT_OPEN", id="ash/later", owner="ash"),
    }
    timed = (step | {"at": at} for at, step in steps.items())
    calendar = {"start": datetime.date(2027, 3, 5), "day": "24h", "skip_closed_days": False}
    scenario = market(*timed, calendar=calendar, duration="84h")
    return chainsim.run(scenario, out=tmp_path_factory.mktemp("as-of"))


@pytest.fixture
def folder(run, tmp_path):
    return shutil.copytree(run.folder, tmp_path / "copy")


def height_at(chain, when) -> int:
    return chain.at(when).programme().height


@pytest.mark.parametrize(
    ("when", "height"),
    [
        (0, 0),
        ("genesis", 0),
        ("2", 2),
        ("last", 6),
        ("0s", 0),
        ("10h30m", 2),
        (datetime.timedelta(hours=70), 3),
        ("2027-03-05T09:59", 1),
        ("2027-03-08 10:30", 5),
        (datetime.datetime.fromisoformat("2027-03-07T12:00"), 3),
        ("2027-03-05", 3),
        (datetime.date(2027, 3, 6), 3),
        ("2027-03-08", 6),
    ],
)
def test_a_moment_means_the_last_block_up_to_it(run, when, height):
    assert height_at(run.chain, when) == height


def test_a_time_that_is_cut_to_milliseconds_as_on_a_page_includes_its_block(run):
    time_ms = run.chain.block(2).time_us // 1000
    assert [height_at(run.chain, f"{ms}ms") for ms in (time_ms - 1, time_ms)] == [1, 2]


@pytest.mark.parametrize(
    ("when", "problem"),
    [
        (7, "its last block is 6"),
        (-1, "expected a block like 12"),
        ("", "expected a block like 12"),
        ("2.5", "expected a block like 12"),
        ("5/3/2027", "expected a block like 12"),
        ("10:30", "expected a date with the clock time"),
        ("2027-02-30", "does not exist"),
        ("2027-03-05T10:30+05:00", "without a UTC offset"),
        ("2027-03-04", "known only from"),
        ("2027-03-04T23:00", "known only from"),
        ("2027-03-09", "known only from"),
        ("9999-12-31T23:00", "known only from"),
        ("85h", "known only from"),
    ],
)
def test_an_ambiguous_moment_or_one_outside_the_run_is_refused(run, when, problem):
    with pytest.raises(Refused, match=problem):
        run.chain.at(when)


def test_a_date_of_shortened_days_ends_when_the_ledger_opens_the_next():
    chain = chainsim.run(market(day(1), transfer(), day(2), transfer())).chain
    assert [height_at(chain, f"2027-03-0{number}") for number in (1, 2)] == [2, 4]


def test_later_payments_freezes_and_accounts_are_not_shown(run):
    earlier = run.chain.at(2)
    elm = earlier.account("elm")
    assert [statement.closing.major for statement in elm.statements] == [901]
    assert (len(elm.notes), len(run.chain.at(5).account("elm").notes)) == (1, 2)
    assert [entry.id for entry in earlier.account("ash").transactions] == ["ash#1"]
    assert run.chain.at(6).account("ash/later").owner == "ash"
    with pytest.raises(Refused, match="As of block 2"):
        earlier.account("ash/later")


@pytest.mark.parametrize("name", ["", "1", "ash#1", "refused", "slowest"])
def test_a_page_that_draws_on_the_whole_run_is_refused(run, name):
    with pytest.raises(Refused, match="only a party, an account, an asset or the programme"):
        run.chain.at(3).find(name)


def test_an_earlier_chain_outlives_its_unsaved_run_and_prints_its_programme():
    earlier = chainsim.run(market(day(1), transfer())).chain.at(1)
    gc.collect()
    assert repr(earlier) == repr(earlier.programme())


def test_a_copy_with_a_gap_shows_only_the_blocks_before_it(run, folder):
    execute(folder, "DELETE FROM blocks WHERE height = 3")
    chain = chain_of_run(folder)
    assert chain.at(2).account("elm") == run.chain.at(2).account("elm")
    for when in (3, 5, "2027-03-05"):
        with pytest.raises(Refused, match=r"lacks block 3\. Run its scenario\.toml again"):
            chain.at(when)


def test_a_fork_is_noted_from_its_height_on():
    run = chainsim.run("amnesia-beyond-f", settings={"consensus.signatures": "fast"})
    before, after = (run.chain.at(run.summary.fork.height + step) for step in (-1, 0))
    assert before.programme().notes[1:] == ()
    assert after.programme().notes[1:] == run.chain.programme().notes != ()


def test_a_run_of_an_earlier_release_is_shown_if_it_has_the_signed_transactions():
    assert height_at(chain_of_run(STORED / "54e9525/verbs-1-94f1160f"), 2) == 2
    with pytest.raises(Refused, match=r"signed transactions\. Run its scenario\.toml again"):
        chain_of_run(STORED / "f4a4dff/quick-1-2f32aa6d").at(1)


def test_show_names_the_block_and_its_time_and_writes_no_proof(run, tmp_path):
    command = ["show", str(run.folder), "elm", "--at", "2027-03-06"]
    _, output = invoke(*command, "--json")
    milliseconds = run.chain.block(3).time_us // 1000 % 1000
    assert json.loads(output)["notes"] == [
        f"As of block 3, at 23:59:00.{milliseconds:03d} on Friday 2027-03-05."
    ]
    assert invoke(*command, "--proof", str(tmp_path / "proof.json"))[0] == 2
    assert not (tmp_path / "proof.json").exists()
