"""Loading the verb ``configure``: the settings that it sends, its errors and its warnings."""

import pytest

from consensus.settings import EpochSettings, Settings
from scenarios.errors import ScenarioErrors
from scenarios.loader import brief_toml, resolved_toml
from scenarios.loading.warning.retuning import prepare_change
from scenarios.market.committee import keyless_committee
from scenarios.plan.seats import planned_retunings
from tests.options import load_text

SECOND_US = 1_000_000
NETWORK = """
schema = 6
name = "retuned"
duration = "60s"
validators = [
  { id = "ministry", role = "ministry" },
  { id = "central-bank", role = "central-bank" },
  { id = "exchange-a", role = "exchange", name = "Exchange A" },
  { id = "exchange-b", role = "exchange" },
]
"""


def loaded(*changes, head="", report=None):
    steps = ", ".join(f"{{ configure = {{ {change} }} }}" for change in changes)
    return load_text(f"{NETWORK}{head}\nsteps = [{steps}]", report=report)


def sent(scenario):
    return [retuning.sent for retuning in planned_retunings(scenario)]


def errors(*changes, head=""):
    with pytest.raises(ScenarioErrors) as refusal:
        loaded(*changes, head=head)
    return {error.path: error.message for error in refusal.value.errors}


@pytest.mark.parametrize(
    ("written", "ids"),
    [
        ('["exchange-b", "role:central-bank"]', ("exchange-b", "central-bank")),
        ('["role:exchange", "v0", "exchange-a"]', ("exchange-a", "exchange-b", "ministry")),
        ('"ministry, Exchange A"', ("ministry", "exchange-a")),
        ('"all"', ()),
        ('["all"]', ()),
    ],
)
def test_leaders_are_sent_as_ids(written, ids):
    assert sent(loaded(f"leaders = {written}")) == [Settings(leaders=ids)]


@pytest.mark.parametrize(
    ("head", "changes", "timeouts_s"),
    [
        ("", ['block_interval = "500ms"'], (None, None)),
        ("", ['block_interval = "5s"'], (10, 10)),
        ("", ['block_interval = "5s", request_timeout = "7s"'], (7, 10)),
        ("", ['block_interval = "5s"', 'block_interval = "1s"'], (2, 2)),
        ("", ['request_timeout = "2s"', 'block_interval = "5s"'], (None, 10)),
        ('consensus.request_timeout = "3s"', ['block_interval = "5s"'], (None, 10)),
        ('consensus.request_timeout = "2s"', ['block_interval = "5s"'], (None, 10)),
        ('consensus.block_interval = "4s"', ['block_interval = "1s"'], (2, 2)),
        ('consensus.max_view_timeout = "8s"', ['block_interval = "5s"'], (8, 8)),
        ('consensus.protocol = "besu"', ['block_interval = "5s"'], (None, None)),
    ],
)
def test_only_a_timeout_that_was_never_stated_follows_the_interval(head, changes, timeouts_s):
    scenario = loaded(*changes, head=head)
    wanted_us = tuple(seconds and seconds * SECOND_US for seconds in timeouts_s)
    for copy in (scenario, load_text(resolved_toml(scenario)), load_text(brief_toml(scenario))):
        last = sent(copy)[-1]
        assert (last.request_timeout_us, last.view_change_timeout_us) == wanted_us
        assert copy.consensus == scenario.consensus


# Old version: rules 11 must refuse what they can't execute.
@pytest.mark.parametrize(
    ("head", "change", "field", "words"),
    [
        ("", "", "", "expected one of leaders"),
        ("", 'request_timeout = "0s"', ".request_timeout", "above zero"),
        ("", 'request_timeout = "999us"', ".request_timeout", "at least 1ms"),
        ("", 'block_interval = "0s"', ".block_interval", "above zero"),
        ("", 'request_timeout = "300000h"', ".request_timeout", "at most"),
        ("", "block_max_txs = 0", ".block_max_txs", "1"),
        ("", 'block_max_bytes = "1MiB"', ".block_max_bytes", "write 1048576,"),
        ("", 'block_max_bytes = "1.5 kB"', ".block_max_bytes", "write 1500,"),
        (
            "",
            'leaders = ["role:exchange"], request_timeout = "300000h"',
            ".request_timeout",
            "at most",
        ),
        ("", "window = 40", ".window", "unknown field"),
        ("", "leaders = []", ".leaders", "at least one"),
        ("", 'leaders = ["ministri"]', ".leaders[0]", 'did you mean "ministry"'),
        ("", 'leaders = ["v0", "role:bank"]', ".leaders[1]", "picks none"),
        ('consensus.max_view_timeout = "4s"', 'request_timeout = "5s"', "", "max_view_timeout"),
        (
            'consensus = { protocol = "qbft", qbft.max_round_timeout = "4s" }',
            'request_timeout = "5s"',
            "",
            "max_round_timeout",
        ),
        ('consensus.protocol = "besu"', 'leaders = ["v0", "v1"]', ".leaders", "Besu"),
        ('consensus.protocol = "besu"', 'block_interval = "500us"', "", "max_build_percent"),
        ('consensus.protocol = "raft"', 'request_timeout = "5s"', "", "raft can't change"),
        ("genesis.rules_version = 11", 'request_timeout = "5s"', "", "rules version 12"),
    ],
)
def test_a_wrong_change_is_refused_at_its_place(head, change, field, words):
    ((path, message),) = errors(change, head=head).items()
    assert path == f"steps[0].configure{field}"
    assert words in message


def test_a_change_without_validators_reports_only_their_absence():
    with pytest.raises(ScenarioErrors) as refusal:
        load_text(
            NETWORK + "steps = [{ configure = { block_max_txs = 5 } }]", overrides=["validators=[]"]
        )
    assert [error.path for error in refusal.value.errors] == ["validators"]


def test_a_wrong_change_is_not_reported_again_for_the_next():
    assert list(errors('request_timeout = "0s"', "block_max_txs = 5")) == [
        "steps[0].configure.request_timeout"
    ]


def test_a_flooding_timeout_is_refused_in_the_consensus_table_unless_the_run_is_stored():
    text = NETWORK + 'consensus.request_timeout = "1us"'
    assert load_text(text, stored=True).consensus.request_timeout == 1
    with pytest.raises(ScenarioErrors, match=r"consensus\.request_timeout"):
        load_text(text)


def test_older_rules_refuse_the_growth_of_two_validators_on_loading():
    text = 'duration = "60s"\nname = "pilot"\nsteps = [{ admit = "east" }]'
    load_text(text, overrides=["validators=3", "genesis.rules_version=11"])
    with pytest.raises(ScenarioErrors) as refusal:
        load_text(text, overrides=["validators=2", "genesis.rules_version=11"])
    assert [error.path for error in refusal.value.errors] == ["steps[0].admit"]


def test_a_smaller_network_may_not_drop_a_new_leader():
    text = NETWORK + 'steps = [{ configure = { leaders = ["ministry", "exchange-b"] } }]'
    with pytest.raises(ScenarioErrors, match=r'leaders\[1\]: --validators removes "exchange-b"'):
        load_text(text, overrides=["--validators=3"])


def test_a_script_cannot_lock_the_chain_either():
    script = """
    consensus.protocol = "besu"
    [[workload]]
    kind = "script"
    [[workload.steps]]
    at = "1s"
    from = "ministry"
    tx = "SETTINGS_UPDATE"
    body.settings.block_interval_us = 100
    """
    with pytest.raises(ScenarioErrors, match="max_build_percent"):
        load_text(NETWORK + script)


OWN_PROTOCOLS = """
from msgspec.structs import replace
from consensus.declaration import Declaration
from consensus.qbft.replica import Replica as QbftReplica

class Variant(QbftReplica):
    pass

def undeclared(environment):
    return QbftReplica(environment)

def declared(environment):
    return QbftReplica(environment)

declared.DECLARATION = Declaration(follows_settings=True)
"""


def test_a_users_protocol_must_be_a_variant_or_declare_support(tmp_path, monkeypatch):
    (tmp_path / "retuned_protocols.py").write_text(OWN_PROTOCOLS)
    monkeypatch.syspath_prepend(tmp_path)
    head = 'consensus.protocol = "retuned_protocols:{}"'.format
    for name in ("Variant", "declared"):
        assert sent(loaded("block_max_txs = 5", head=head(name))) == [Settings(block_max_txs=5)]
    (message,) = errors("block_max_txs = 5", head=head("undeclared")).values()
    assert message.startswith("retuned_protocols:undeclared can't")


def test_a_short_list_gets_the_warning_of_the_consensus_table():
    first, changed = [], []
    loaded("block_max_txs = 5", head='consensus.leaders = ["v0"]', report=first.append)
    loaded('leaders = ["v0", "v1"]', 'leaders = ["v0"]', 'leaders = "all"', report=changed.append)
    assert len(first) == 1
    assert changed == [first[0].replace("consensus.leaders", "steps[1].configure.leaders")]


def test_a_change_for_real_nodes_is_completed_and_checked_against_their_epoch():
    scenario = load_text(NETWORK)
    first = keyless_committee(scenario)
    settings = EpochSettings(
        block_interval_us=5 * SECOND_US,
        request_timeout_us=10 * SECOND_US,
        view_change_timeout_us=30 * SECOND_US,
        first_leader="exchange-a",
    )
    committee = first.keyless_successor(2, (*first.ids, "east"), settings)
    change = Settings(block_interval_us=3 * SECOND_US, leaders=("east",))
    completed, (warning,) = prepare_change(scenario, committee, change)
    assert completed.stated == change.stated | {"request_timeout_us": 6 * SECOND_US}
    assert warning.startswith("leaders: only east may lead")
    with pytest.raises(ScenarioErrors, match="unknown validator"):
        prepare_change(scenario, committee, Settings(leaders=("west",)))


def test_a_selector_picks_among_the_validators_at_the_time_of_the_change():
    head = f'{NETWORK}genesis.parties = [{{ id = "east", role = "bank" }}]\n'
    admit, expel = '{ admit = "east" }', '{ expel = "exchange-a" }'
    change = '{ configure = { leaders = ["role:exchange", "role:bank"] } }'
    scenario = load_text(f"{head}steps = [{admit}, {expel}, {change}]")
    assert sent(scenario) == [Settings(leaders=("exchange-b", "east"))]
    with pytest.raises(ScenarioErrors) as refusal:
        load_text(f"{head}steps = [{change}, {admit}]")
    assert [error.path for error in refusal.value.errors] == ["steps[0].configure.leaders[1]"]

    deployed = load_text(head)
    committee = keyless_committee(deployed).keyless_successor(
        1, ["ministry", "east"], EpochSettings()
    )
    completed, _ = prepare_change(deployed, committee, Settings(leaders=("role:bank",)))
    assert completed.leaders == ("east",)


def test_only_the_change_that_makes_a_timeout_too_short_is_warned_of():
    changes = 'request_timeout = "8s"', 'block_interval = "8s"', "block_max_txs = 9"
    warnings = []
    loaded(*changes, report=warnings.append)
    (warning,) = warnings
    assert warning.startswith("steps[1].configure: ")
    assert "request_timeout (8s)" in warning
