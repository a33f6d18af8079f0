"""The first sheet of a stress test explains entry nodes and standby sites, in few sentences."""

import re
from html import unescape

import pytest

import chainsim
from chainsim.studies.stress.outages.grid import OutageGrid
from scenarios.loader import load_text

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_runs")]
HOUR_US = 3_600_000_000
BANKS = {"north": "bogota", "south": "cali", "west": "medellin", "east": "cali", "mid": "cali"}
PARTIES = ",".join(f'{{id="{bank}",role="bank",city="{city}"}}' for bank, city in BANKS.items())
ACCOUNTS = ",".join(
    f'{{id="{bank}/cash",owner="{bank}",balance=["5000.00 COP"]}}' for bank in BANKS
)
MARKET = f"""
schema = 6
name = "sites"
duration = "13h"
calendar = {{ start = 2027-03-10, day = "24h", hours = "09:00-13:00" }}
consensus.signatures = "fast"
network.latency = {{ kind = "constant", value = "5ms" }}
validators = [
  {{ id = "v0", city = "pasto" }},
  {{ id = "v1", city = "bogota" }},
  {{ id = "v2", city = "cali" }},
  {{ id = "v3", city = "medellin" }},
]

[genesis]
include = "none"
currencies = ["COP"]
parties = [{PARTIES}]
accounts = [{ACCOUNTS}]

[[workload]]
kind = "log"
queue = true
rows = [{{ time = "10:11", from = "north", to = "west", amount = "700.00 COP" }}]
"""
VIA = 'genesis.parties[0].via=["v2"]'
STANDBY = '{city="pasto",after="5m"}'


def text_of(html):
    return " ".join(unescape(re.sub("<[^>]*>", " ", html)).split())


@pytest.fixture
def stress(tmp_path):
    """Runs a test, and returns the HTML of its first sheet and the text of the later ones."""

    def run(*settings, **options):
        test = chainsim.stress(MARKET, settings, every="8h", out=tmp_path, **options)
        body = test.page.read_text("utf-8").partition("<main>")[2]
        sheet, _, later = body.partition("</section>")
        for finding in re.findall(r'<div class="finding">.*?<p>(.*?)</p>', sheet, re.DOTALL):
            assert 1 <= len(re.findall(r"\.( |$)", text_of(finding))) <= 3
        return sheet, text_of(later)

    return run


def payments(*rows):
    """A setting that replaces the log with rows of a time, a payer, a payee and whole pesos."""
    tables = (
        f'{{time="{time}",from="{payer}",to="{payee}",amount="{pesos}.00 COP"}}'
        for time, payer, payee, pesos in rows
    )
    return f"workload[0].rows=[{','.join(tables)}]"


def default_nodes(*settings, varied=()):
    """The validators among the default targets, by remedy."""
    grid = OutageGrid(
        lambda point: load_text(MARKET, "sites", [*settings, *point]),
        varied,
        (),
        HOUR_US,
        8 * HOUR_US,
    )
    nodes = {outage.remedy: set() for outage in grid.outages}
    for outage in grid.outages:
        nodes[outage.remedy].update({"v0", "v1", "v2", "v3"}.intersection(outage.target))
    return list(nodes.values())


def test_the_default_targets_have_the_entry_nodes_and_no_other_validator():
    assert default_nodes() == [set()]
    assert default_nodes(VIA) == [{"v2"}]


def test_each_compared_setting_faces_the_entry_nodes_of_all_settings():
    varied = [("clients.via", ['["v2"]', '["v3"]'])]
    assert default_nodes(varied=varied) == [{"v2", "v3"}, {"v2", "v3"}]


def test_a_hold_up_names_the_entry_node_that_failed_a_bank_in_another_city(stress):
    sheet = text_of(stress(VIA, targets=["city:cali"])[0])
    assert "north can't send instructions, because its entry node (v2) is down" in sheet
    assert "north sends through the entry node v2 in Cali" in sheet


def test_the_loss_of_the_only_entry_node_is_not_told_as_a_stop_of_the_ledger(stress):
    sheet = text_of(stress('clients.via=["v2"]', targets=["v2"])[0])
    assert "For 2 h, no party could reach the ledger while the entry node (v2) was down" in sheet
    assert "1 entry node was taken down" in sheet
    assert "5 participants send through the entry node v2 in Cali" in sheet


def test_many_absent_banks_are_counted_on_the_first_sheet_and_listed_later(stress):
    day = payments(*(("10:11", bank, "west", 10) for bank in ("north", "south", "east", "mid")))
    sheet, later = stress(VIA, day, targets=["city:cali"])
    assert "4 participants can't send instructions; for north, the entry node" in text_of(sheet)
    listed = re.search(r"Largest hold-up\. (.*?) could not send instructions", later)[1]
    assert set(re.split(", | and ", listed.lower())) == {"north", "south", "east", "mid"}


def test_a_halt_that_a_standby_site_ends_also_names_the_bank_that_waits_for_longer(stress):
    sites = "validators[3].city=cali", f"validators[3].standby={STANDBY}"
    sheet = text_of(stress(VIA, *sites, targets=["city:cali"])[0])
    assert "v3's server has a standby site in Pasto after 5 min" in sheet
    assert "stops for 5 min, until a standby site takes over, and north can't send" in sheet


def test_the_longest_halt_is_not_ascribed_to_a_city_whose_standby_site_ends_its_halt_sooner(stress):
    sites = "validators[3].city=cali", f"validators[3].standby={STANDBY}"
    sheet = text_of(stress(*sites, targets=["city:cali", "software"])[0])
    assert (
        "2 h An outage of the validators' software stops all settlement. "
        "An outage of Cali stops all settlement for only 5 min."
    ) in sheet


def test_a_standby_site_as_a_remedy_is_described_in_words(stress):
    vary = {"genesis.parties[0].standby": ["none", {"city": "pasto", "after": "5m"}]}
    sheet = text_of(stress(targets=["city:bogota"], vary=vary)[0])
    assert "Giving north a standby site in Pasto after 5 min helped" in sheet
    assert not set("{}[]=").intersection(sheet)


def test_the_grid_follows_the_ranking_and_has_a_failure_of_another_day(stress):
    steps = []
    for day, bank, pesos, deadline in (
        (10, "north", 900, ""),
        (10, "east", 800, ""),
        (11, "south", 50, ",deadline=2027-03-11T10:30:00"),
    ):
        body = f'{{source="{bank}/cash",target="west/cash",amount="{pesos}.00 COP"{deadline}}}'
        steps.append(f'{{at=2027-03-{day}T10:11:00,from="{bank}",tx="PAYMENT_QUEUE",body={body}}}')
    script = f'workload=[{{kind="script",steps=[{",".join(steps)}]}}]'
    sheet, _ = stress("duration=37h", script, targets=["north", "east", "south"])
    assert "An outage of south makes 50.00 COP fail" in text_of(sheet)
    lines = [text_of(line) for line in re.findall('<tr><th scope="row">.*?</tr>', sheet, re.DOTALL)]
    assert [line.split()[0] for line in lines] == ["north", "east", "south"]
    assert re.search(r"never settles 50.00 Thu 11 Mar [0-9:]+( ~?0)+$", lines[2])


def test_a_failure_names_the_entry_node_that_kept_the_payer_from_sending(stress):
    body = '{source="north/cash",target="west/cash",amount="9.00 COP",deadline=2027-03-10T10:30:00}'
    step = f'{{at=2027-03-10T10:11:00,from="north",tx="PAYMENT_QUEUE",body={body}}}'
    sheet, _ = stress(VIA, f'workload=[{{kind="script",steps=[{step}]}}]', targets=["v2"])
    assert "north could not send while the entry node (v2) was down" in text_of(sheet)
