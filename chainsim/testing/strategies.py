"""Hypothesis strategies for scenarios, fault schedules and transactions; needs the extra ``test``.

For example::

    @given(schedules(n=4), orders(most=5))
    def test_survives(schedule, orders):
        c = cluster(n=4)
        c.schedule(*schedule)
        c.submit(*orders)
        c.settle()
        c.check()

``cluster`` is the simulated network of ``chainsim.testing``, and an *order* is a transaction with
the party that sends it. Schedules have the same kinds of random faults as the command ``chainsim
explore``, but are drawn so that Hypothesis can shrink them.

In a Hypothesis state machine, use the function ``cluster``, not the fixture, so that each example
gets a new network. Set ``deadline=None``, and leave out the phase ``explain``, which would repeat
many runs. ``tests/unit/testing/test_state_machine.py`` is an example.
"""

# Annotations are evaluated here, because the wrappers of Hypothesis lack this module's names.

from typing import Final

from hypothesis import strategies as st

from chainsim.explore.generate.declared import admitted
from chainsim.explore.generate.faults.byzantine import draw_hostile
from chainsim.explore.generate.faults.draw import Draw
from chainsim.explore.generate.faults.single_faults import draw_faults, drawn_kinds
from chainsim.explore.generate.model import BYZANTINE, Cast, FaultModel
from chainsim.testing.arguments.transactions import ASSET, Order
from chainsim.testing.default_scenario import ProtocolFactory, protocol_name
from chainsim.testing.false_passes import used_clusters
from chainsim.testing.random_scenarios.generator import (
    PROTOCOLS,
    draw_scenario,
    validated,
    with_transport,
)
from chainsim.users_protocols.external.commands import resolved_name
from consensus.declaring.lookup import DEFAULT, declaration_of
from consensus.support.decimals import standard_context
from consensus.types import max_faulty
from nodes.ledger.transactions import Money, Transaction, Transfer
from scenarios.faults import Fault
from scenarios.faults.membership import LASTING
from scenarios.schema import Scenario
from scenarios.support.rng import PPM, Stream

DEALERS: Final = ("dealer-a", "dealer-b", "dealer-c", "dealer-d")
"""The parties with cash in the network of ``cluster(n)``."""
TIMEOUT_US: Final = 500_000
"""The request and view-change time-outs of ``cluster(n)``."""
MOST_PAISA: Final = 10**10
"""Each dealer's opening balance, in paisa (hundredths of a Pakistani rupee)."""


class _Choices(Stream):
    """A random stream that draws from Hypothesis, so that its values can be shrunk."""

    def __init__(self, draw: st.DrawFn) -> None:
        self._draw: Final = draw

    def bits(self, count: int) -> int:
        return self._draw(st.integers(0, (1 << count) - 1))

    def below(self, limit: int) -> int:
        return self._draw(st.integers(0, limit - 1))

    def chance(self, ppm: int) -> bool:
        return self.below(PPM) >= PPM - ppm  # in parts per million; shrinks towards False


@st.composite
def scenarios(draw: st.DrawFn, protocols: tuple[str, ...] = PROTOCOLS) -> Scenario:
    """Complete scenarios: cluster, settings, traffic and faults, each over orders of magnitude.

    A correct protocol is safe in all of them. It is also live, unless the scenario ends without a
    quorum (see ``random_scenarios.generator.ends_without_quorum``).
    """
    choices = _Choices(draw)
    with standard_context():
        scenario = draw_scenario(choices, protocols)
        return validated(with_transport(choices, scenario))


@st.composite
def schedules(
    draw: st.DrawFn,
    n: int = 4,
    *,
    kinds: tuple[str, ...] = (),
    hostile: bool = True,
    most: int = 4,
    busy_us: int = 2_000_000,
    protocol: str | ProtocolFactory = DEFAULT,
) -> tuple[Fault, ...]:
    """Fault schedules for ``cluster(n)``: at most f Byzantine validators, and other faults that
    end. They are optional: a test passes even if they do nothing.

    ``kinds`` restricts the fault kinds, and ``hostile`` allows Byzantine validators. Up to ``most``
    other faults begin before ``busy_us``. The validator set never changes. Pass ``protocol`` as for
    ``cluster`` to get only the faults that this protocol claims to tolerate.
    """
    ids = tuple(f"r{index}" for index in range(n))
    declared = declaration_of(resolved_name(protocol_name(protocol)))
    participants = Cast(
        ids=ids,
        leaders=ids,
        f=max_faulty(n, declared.fault_bound),
        hostile=(),
        busy_us=busy_us,
        timeout_us=TIMEOUT_US,
        protocol=declared,
    )
    choices = Draw(_Choices(draw), participants, admitted(FaultModel(kinds=kinds), declared))
    # Byzantine faults are drawn apart, and ``LASTING`` ones change the validators or a licence.
    usable = [kind for kind in drawn_kinds(choices.model) if kind not in (BYZANTINE, *LASTING)]
    faults = draw_hostile(choices) if hostile else []
    for _ in range(draw(st.integers(0, most)) if usable else 0):
        faults += draw_faults(choices, draw(st.sampled_from(usable)))
    used_clusters.note_drawn(faults)
    return tuple(faults)


def transactions(clients: tuple[str, ...] = DEALERS) -> st.SearchStrategy[Order]:
    """Cash transfers between two of ``clients``. Some are invalid: they exceed the balance, spend
    from another party's account, or pay to an unknown account."""
    valid = _orders(clients, st.integers(1, MOST_PAISA // 100))
    # More than the four dealers have together, so no earlier transfer can make it affordable.
    too_much = _orders(clients, st.integers(4 * MOST_PAISA + 1, 10 * MOST_PAISA))
    thefts = st.builds(_with_sender, valid, st.sampled_from(clients))
    nowhere = st.builds(_to_unknown_account, valid)
    # Valid transfers are listed three times, to make them more likely.
    return st.one_of(valid, valid, valid, too_much, thefts, nowhere)


def _orders(clients: tuple[str, ...], amounts: st.SearchStrategy[int]) -> st.SearchStrategy[Order]:
    pairs = st.permutations(clients).map(lambda order: order[:2])
    return st.builds(lambda pair, amount: _order(pair[0], pair[0], pair[1], amount), pairs, amounts)


def _order(client: str, source: str, target: str, amount: int) -> Order:
    body = Transfer(source=f"{source}/cash", target=f"{target}/cash", amount=Money(ASSET, amount))
    return Order(client, Transaction(body))


def _with_sender(order: Order, client: str) -> Order:
    """Let ``client`` send the order's transfer, whoever owns the paying account."""
    return Order(client, order.transaction)


def _to_unknown_account(order: Order) -> Order:
    body = order.transaction.body
    assert isinstance(body, Transfer)
    transfer = Transfer(source=body.source, target="nobody/cash", amount=body.amount)
    return Order(order.client, Transaction(transfer))


def orders(most: int = 8, clients: tuple[str, ...] = DEALERS) -> st.SearchStrategy[list[Order]]:
    """Lists of one to ``most`` transfers, drawn from ``transactions``."""
    return st.lists(transactions(clients), min_size=1, max_size=most)
