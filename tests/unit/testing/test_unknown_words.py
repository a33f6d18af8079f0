"""An unknown method or fault of the test kit lists the valid ones, and makes no loose guess."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from enum import Enum

import pytest

import chainsim
from chainsim._packages import PACKAGES
from chainsim.testing import WrongUse, cluster, used_clusters
from consensus.types import Committee
from scenarios.errors import typing_hint


@pytest.mark.parametrize("word", ["revok", "rrevoke", "rewoke", "ervoke", "revoek", "REVOKE"])
def test_one_typing_error_gets_a_suggestion(word):
    assert typing_hint(word, ["revoke", "redeem"]) == '; did you mean "revoke"?'


@pytest.mark.parametrize("word", ["revive", "unrevoke", "revo", "", "fell"])
def test_a_distant_or_ambiguous_word_gets_no_suggestion(word):
    assert typing_hint(word, ["revoke", "sell", "full"]) == ""


@pytest.mark.slow
def test_a_cluster_and_its_parties_list_their_attributes_by_group():
    c = cluster(scenario="sandbox")
    with pytest.raises(AttributeError, match=r"(?s)'revive'\n.*governance: onboard") as caught:
        c.party("bank-a").revive()
    assert caught.value.obj is None  # or Python would suggest `revoke`
    with pytest.raises(AttributeError, match=r'(?s)mean "crash".*faults: crash, restart'):
        c.crsh()
    with pytest.raises(AttributeError, match=r"party\(ID\).admit"):
        c.admit("zed")
    with pytest.raises(WrongUse, match=r'"unpause"\. .*process: crash, restart'):
        c.fault("unpause")


def test_the_error_of_a_property_is_not_hidden(monkeypatch):
    c = cluster()
    monkeypatch.setattr(type(c), "views", property(lambda _: object().inner))
    with pytest.raises(AttributeError, match="inner"):
        _ = c.views


def reachable(value, depth, found):
    """Collect one object of each of chainsim's classes within ``depth`` attributes of a value."""
    is_own = type(value).__module__.partition(".")[0] in PACKAGES
    if is_own and not isinstance(value, Enum | Counter | list):
        found.setdefault(type(value), value)
        for name in dir(value) if depth else ():
            if not name.startswith("_") and not callable(inner := getattr(value, name)):
                reachable(inner, depth - 1, found)
    elif isinstance(value, list | tuple | Mapping):
        for inner in value.values() if isinstance(value, Mapping) else value:
            reachable(inner, depth, found)
    return found


@pytest.mark.slow
def test_every_object_that_is_handed_out_names_its_attributes():
    c = cluster(scenario="sandbox", messages=True)
    party, node = c.party("bank-a"), c.nodes[0]
    handed_out = [
        *(party.pay("1 USD", to="bank-b"), party.balance(), party.statement(), party.receipt(1)),
        *(c, party, party.send.pay("1 USD", to="bank-b"), c.crash(c.nodes[-1]), c.result()),
        *(c.chain(node), c.programme(), c.disk(node), c.replica(node).log),
        *(chainsim.run("quick"), chainsim.vary("quick", {"network.loss": [0]})),
        chainsim.seats("quick"),
    ]
    objects = reachable(handed_out, 1, {}) | {"replica": c.replica(node)}
    assert len(objects) > 40
    silent = []
    for value in objects.values():
        with pytest.raises(AttributeError) as caught:
            _ = value.no_such_thing
        if "\n  " not in str(caught.value):
            silent.append(type(value))
    assert silent == [Committee]  # every vote reads its attributes


def test_a_row_of_messages_names_only_its_fields():
    c = cluster()
    c.drop(lambda m: m.sender == "r1")
    with pytest.raises(AttributeError, match=r"attributes: at_us, fate, from_, message, sequence"):
        c.run_for("2s")
    used_clusters.forget(c)


@pytest.mark.parametrize(
    ("call", "text"),
    [
        (lambda: cluster().run_until("final", timeout="1s"), "of run_until.*takes: event.*within"),
        (lambda: cluster().submit("a", clint="x"), 'did you mean "client"'),
        (lambda: cluster().party("dealer-a").balance(acount=""), 'did you mean "account"'),
        (lambda: chainsim.run("quick", sed=1), 'did you mean "seed"'),
        (lambda: chainsim.Party("folder", wait="1s"), "takes: folder, timeout"),
    ],
)
def test_an_unknown_keyword_names_the_right_ones(call, text):
    with pytest.raises(TypeError, match=f"(?s){text}"):
        call()


def test_a_table_names_its_columns_and_the_package_its_functions():
    with pytest.raises(AttributeError, match="columns: height, code"):
        _ = chainsim.Table.of(("height", "code"), []).height
    with pytest.raises(AttributeError, match=r"open_run.*chainsim\.testing"):
        _ = chainsim.cluster


def test_every_function_of_the_api_explains_its_keywords():
    for name in filter(str.islower, chainsim.__all__):
        with pytest.raises(TypeError, match="it takes: "):
            getattr(chainsim, name)(no_such_thing=1)
