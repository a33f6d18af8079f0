"""Users may annotate their hooks with names that only a type checker sees."""

from typing import TYPE_CHECKING

import pytest

import chainsim
from chainsim.examples.paxos import Paxos
from chainsim.testing import WrongUse, cluster
from consensus.pbft.replica import Replica

if TYPE_CHECKING:
    from decimal import Decimal as Unimported


class TypedCheck(chainsim.Check):
    def on_block(self, block: Unimported) -> None:
        pass


class TypedNode(Paxos):
    def on_timer(self, name: Unimported) -> None:
        super().on_timer(name)


class TypedMixin:
    def before_signin(self, message: Unimported) -> Unimported:
        return message


class TypedVariant(TypedMixin, Replica):
    pass


def decides_a_block(**options):
    c = cluster(**options)
    c.submit("a")
    return c.check().height >= 1


def test_check_with_an_unimported_annotation_runs():
    assert decides_a_block(settings={"expect.checks": [f"{__name__}:TypedCheck"]})


def test_node_with_an_unimported_annotation_runs():
    assert decides_a_block(protocol=TypedNode)


def test_misspelt_hook_with_an_unimported_annotation_gets_its_hint():
    with pytest.raises(WrongUse, match="before_signing"):
        decides_a_block(protocol=TypedVariant)
