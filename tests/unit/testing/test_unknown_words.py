"""An unknown method or fault of the test kit lists the valid ones, and makes no loose guess."""

from __future__ import annotations

import pytest

from chainsim.testing import WrongUse, cluster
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
