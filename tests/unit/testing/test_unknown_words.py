"""An unknown method or fault of the test kit lists the valid ones, and makes no loose guess."""

import subprocess
import sys
import textwrap
from importlib import import_module

import pytest

import chainsim
from chainsim.testing import WrongUse, cluster
from chainsim.testing.false_passes import used_clusters
from consensus.pbft.replica import Replica
from scenarios.errors import typo_hint
from tests.sources import ROOT


@pytest.mark.parametrize("word", ["revok", "rrevoke", "rewoke", "ervoke", "revoek", "REVOKE"])
def test_one_typing_error_gets_a_suggestion(word):
    assert typo_hint(word, ["revoke", "redeem"]) == '; did you mean "revoke"?'


@pytest.mark.parametrize("word", ["revive", "unrevoke", "revo", "", "fell"])
def test_a_distant_or_ambiguous_word_gets_no_suggestion(word):
    assert typo_hint(word, ["revoke", "sell", "full"]) == ""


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


@pytest.mark.slow
def test_the_objects_of_the_kit_and_the_api_name_their_attributes():
    c = cluster(scenario="sandbox", messages=True)
    party, run = c.party("bank-a"), chainsim.run("quick")
    handed_out = [
        *(party.pay("1 USD", to="bank-b"), party.balance(), party.statement(), party.receipt(1)),
        *(c, party, party.send, party.send.pay("1 USD", to="bank-b"), c.crash(c.nodes[-1])),
        *(c.messages[0], run, run.chain, run.requests, chainsim.seats("quick")),
        chainsim.vary("quick", {"network.loss": [0]}),
    ]
    for value in handed_out:
        with pytest.raises(AttributeError, match=r"\n  \w+: "):
            _ = value.no_such_thing


@pytest.mark.slow
def test_using_the_kit_and_the_api_changes_no_class():
    program = """
        import sys
        import chainsim.api.run, chainsim.testing, consensus.pbft.replica

        def classes():
            packages = ("chainsim", "consensus", "nodes", "scenarios")
            modules = [it for name, it in sys.modules.items() if name.startswith(packages)]
            kinds = [it for module in modules for it in vars(module).values()]
            return [kind for kind in kinds if isinstance(kind, type)]

        def functions(kind):
            return {name: it for name, it in vars(kind).items() if callable(it)}

        before = {kind: functions(kind) for kind in classes()}
        c = chainsim.testing.cluster()
        c.submit("a")
        c.settle()
        c.check()
        chainsim.run("quick").chain.block(1)
        assert len(before) > 500
        assert [kind for kind in before if functions(kind) != before[kind]] == []
    """
    subprocess.run([sys.executable, "-c", textwrap.dedent(program)], cwd=ROOT, check=True)


class Switches:
    def __getattr__(self, name):
        if name == "is_switched_on":
            return True
        raise AttributeError(name)


class Variant(Replica, Switches):
    pass


def test_a_variant_reads_attributes_through_its_own_mixin():
    assert cluster(protocol=Variant).replica("r0").is_switched_on


@pytest.mark.parametrize("kind", [Replica, chainsim.Node, chainsim.Attack, chainsim.Check])
def test_a_class_that_users_subclass_has_no_hints(kind):
    cluster().run_for("1ms")
    assert not hasattr(kind, "__getattr__")


def test_a_subclass_of_an_object_with_hints_keeps_its_mixin_and_its_methods():
    def own_method(self):
        pass

    own_run = type("OwnRun", (chainsim.Run, Switches), {"own_method": own_method})
    assert own_run.__new__(own_run).is_switched_on
    assert own_run.own_method is own_method


@pytest.mark.parametrize(
    ("name", "module"),
    [
        ("Attack", "chainsim"),
        ("run", "chainsim"),
        ("schedules", "chainsim.testing.strategies"),
        ("Replica", "consensus.pbft.replica"),
        ("Persist", "consensus.effects"),
    ],
)
def test_a_wrong_import_from_the_kit_names_one_that_works(name, module):
    with pytest.raises(ImportError, match=f"from {module} import {name}$"):
        __import__("chainsim.testing", fromlist=[name])
    assert hasattr(import_module(module), name)
    assert not hasattr(chainsim.testing, name)


def test_an_unknown_module_of_the_kit_is_still_not_found():
    with pytest.raises(ModuleNotFoundError):
        import_module("chainsim.testing.no_such_thing")


def test_a_row_of_messages_names_only_its_fields():
    c = cluster()
    c.drop(lambda m: m.sender == "r1")
    with pytest.raises(AttributeError, match=r"attributes: at_us, fate, from_, .*message, "):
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
