"""``party.statement``: the lines after a cursor."""

import json

import pytest
import trio

import chainsim
from chainsim.testing import WrongUse
from tests.cases import sized
from tests.settlement_bot import MARKET
from tests.unit.testing.markets import BUSY

pytestmark = pytest.mark.slow


async def book_income(party, disk):
    """A service that stores its bookings together with its cursor."""
    while True:
        booked, cursor = json.loads(disk.read_text())
        lines, cursor = await party.statement(after=cursor)
        await trio.sleep(0.7)  # a crash here loses the lines and the new cursor
        for line in lines:
            if line.kind in ("transfer", "coupon"):
                booked.append([line.kind, line.counterparty, line.reference, line.change.minor])
        disk.write_text(json.dumps([booked, cursor]))


@pytest.mark.seeds(sized(1, 10))
async def test_a_service_books_each_deposit_and_coupon_once_across_a_partition_and_restarts(
    network, tmp_path
):
    (disk := tmp_path / "books.json").write_text("[[], null]")

    async def deposit(alice):
        for number in range(1, 9):
            await trio.sleep(5)  # the market is partitioned from 29 to 34 s
            await alice.pay(f"{number} USD", to="bob", reference=f"deposit-{number}")

    async with network(scenario=BUSY) as net, trio.open_nursery() as nursery:
        nursery.start_soon(deposit, net.party("alice"))
        for lifetime_s in (10.9, 20, 4, 35):
            with trio.move_on_after(lifetime_s):
                await book_income(net.party("bob"), disk)
        lines, _ = await net.party("bob").statement()
    deposits = [["transfer", "alice", f"deposit-{n}", 100 * n] for n in range(1, 9)]
    assert json.loads(disk.read_text())[0] == [*deposits, ["coupon", "ministry", "", 4]]
    stored = chainsim.run(net.scenario).chain.account("bob").statements
    assert set(lines) == {line for statement in stored for line in statement.deals}


def test_a_cursor_outlasts_a_restart_of_all_validators(cluster):
    net = cluster(scenario=MARKET)
    alice, bob = net.party("alice"), net.party("bob")
    bob.pay("1 USD", to="alice")
    [first], cursor = alice.statement()
    for node in ("v0", "v1", "v2", "v3"):
        net.crash(node)
    with pytest.raises(TimeoutError):
        alice.statement(after=cursor)
    net.heal()
    assert net.party("alice").statement(after=cursor).lines == []
    bob.pay("2 USD", to="alice")
    [second], _ = alice.statement(after=cursor)
    assert (first.balance.major, second.balance.major) == (1001, 1003)


def test_a_validator_that_miscalculates_changes_no_line_and_no_cursor(cluster):
    net = cluster(scenario=MARKET)
    net.fault("diverge", node="v0")
    alice, cursor, booked = net.party("alice"), None, []
    for dollars in (1, 2, 3):
        net.party("bob").send.pay(f"{dollars} USD", to="alice")
        for _ in range(60):
            lines, cursor = alice.statement(after=cursor)
            booked += [line.change.major for line in lines]
    assert booked == [1, 2, 3]
    net.crash("v0")
    net.party("bob").pay("4 USD", to="alice")
    assert [line.balance.major for line in alice.statement(after=cursor).lines] == [1010]


def test_a_foreign_cursor_or_account_is_refused(cluster):
    bob, twin = (cluster(scenario=MARKET).party("bob") for _ in range(2))
    bob.pay("1 USD", to="alice")
    twin.pay("2 USD", to="alice")
    with pytest.raises(WrongUse, match="another run or branch"):
        bob.statement(after=twin.statement().cursor)
    with pytest.raises(WrongUse, match="this is the cursor of bob/cash"):
        bob.statement(after=bob.statement(account="bob/cash").cursor)
    for cursor in (0, "", "bob/cash"):
        with pytest.raises(WrongUse, match="no cursor of this chain"):
            bob.statement(after=cursor)
    with pytest.raises(WrongUse, match="may read"):
        bob.statement(account="alice/cash")
    assert bob.statement(account="bob/cash").lines == bob.statement().lines
