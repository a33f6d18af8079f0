"""A stress test says which outages run in full because of an order, and marks only estimates."""

import csv
import re
from io import StringIO

import pytest

from chainsim.cli.write_and_run.column_widths import shortened
from scenarios.loader import resolved_toml
from tests.cases import sized
from tests.simulation.studies.order_market import PAYMENT, SALE, market


@pytest.mark.slow
def test_a_stress_test_counts_its_full_runs_and_has_the_amounts_of_a_full_test(chainsim, tmp_path):
    steps = [(600, PAYMENT), (2000, {"freeze": "alder"}), (2030, PAYMENT), (4000, SALE)]
    (tmp_path / "day.toml").write_text(resolved_toml(market(steps)))
    command = ("stress", "day.toml", "--targets", "cb", "--for", "10m", "--every", "10m")
    command += ("--rank", "value_escaped", "--jobs", "1", "--csv")

    def rows_of(done):
        return {row["faults[0].at"]: row for row in csv.DictReader(StringIO(done.stdout))}

    done = chainsim(*command)
    rows, full = rows_of(done), rows_of(chainsim(*command, "--full"))
    unscreened = [row for row in rows.values() if not row["screened_value"]]
    regular = int(re.search(r"Testing (\d+) outages", done.stderr)[1])
    parts = f"{regular} regular, {len(rows) - regular} added by the search"
    assert f"{len(unscreened)} of {len(rows)} outages ({parts}) will run in full" in done.stderr
    assert 0 < len(unscreened) < len(rows) / 2
    assert any(int(row["value_escaped_EUR_minor"]) for row in unscreened)
    for figure in ("value_escaped_EUR_minor", "value_failed_EUR_minor"):
        assert {at: rows[at][figure] for at in rows} == {at: full[at][figure] for at in full}
    assert rows_of(chainsim(*command, "--resume")) == rows


@pytest.mark.slow
@pytest.mark.parametrize("flags", sized([()], [(), ("--full",)]))
def test_each_order_is_kept_from_arriving_whatever_ranks_the_test(chainsim, tmp_path, flags):
    # The central bank holds up most at the issue, and no regular start covers the halt.
    steps = [(2000, {"halt": "GOLD"}), (2100, SALE), (4000, {"resume": "GOLD"})]
    steps += [(4100, SALE | {"sell": "2 oz GOLD", "for": "90 EUR"})]
    (tmp_path / "day.toml").write_text(resolved_toml(market(steps)))
    command = ("stress", "day.toml", "--targets", "party", "--for", "5m", "--every", "1h")
    printed = " ".join(chainsim(*command, "--jobs", "1", *flags).stdout.split())
    assert "In the worst tested case, 5.00 EUR escaped an authority's order." in printed


@pytest.mark.slow
def test_a_start_that_screening_cannot_judge_counts_as_untried(chainsim, tmp_path):
    steps = [(1800 + 30 * number, SALE) for number in range(4)] + [(2000, {"freeze": "elm"})]
    (tmp_path / "day.toml").write_text(resolved_toml(market(steps)))
    command = ("stress", "day.toml", "--targets", "alder", "--for", "5m", "--every", "1h")
    assert "at least as large as shown" in " ".join(
        chainsim(*command, "--jobs", "1").stdout.split()
    )


def stressed(chainsim, tmp_path, steps, *options):
    """What a test of 30-minute outages prints, on one line."""
    (tmp_path / "day.toml").write_text(resolved_toml(market(steps)))
    done = chainsim("stress", "day.toml", "--for", "30m", "--every", "1h", "--jobs", "1", *options)
    return " ".join(done.stdout.split())


@pytest.mark.slow
def test_a_target_near_an_order_has_untried_starts_even_if_its_own_all_run(chainsim, tmp_path):
    # The harm depends on when the outage ends too, so the start before the order may not be worst.
    steps = [(900, {"suspend": "elm"}), (2400, PAYMENT)]
    printed = stressed(chainsim, tmp_path, steps, "--targets", "fsa")
    assert "at least as large as shown" in printed


@pytest.mark.slow
def test_an_outage_that_ends_while_an_order_is_in_force_is_tried(chainsim, tmp_path):
    # From just before the payment, the outage ends after the lifting, and nothing fails.
    steps = [(2000, PAYMENT), (2600, {"freeze": "alder"}), (2800, PAYMENT)]
    steps.append((3000, {"unfreeze": "alder"}))
    printed = stressed(chainsim, tmp_path, steps, "--targets", "alder")
    assert "Largest failure: at least 5.00 EUR. alder, from 00:13:30" in printed


@pytest.mark.slow
def test_an_order_that_is_due_before_the_opening_is_delayed_too(chainsim, tmp_path):
    steps = [(1500, {"freeze": "alder"}), (2100, PAYMENT)]
    options = ("--targets", "cb", "--set", "calendar.hours=00:30-01:30")
    printed = stressed(chainsim, tmp_path, steps, *options)
    assert "In the worst tested case, 5.00 EUR escaped an authority's order." in printed


@pytest.mark.slow
def test_a_blocked_payment_is_delayed_past_the_lifting_whatever_ranks_the_test(chainsim, tmp_path):
    # The outage that holds up most is a later one, and no regular start covers the first payment.
    steps = [(900, {"freeze": "alder"}), (2000, PAYMENT), (3000, {"unfreeze": "alder"})]
    steps.append((4500, PAYMENT | {"pay": "9 EUR"}))
    printed = stressed(chainsim, tmp_path, steps, "--targets", "alder")
    assert "In the worst tested case, 5.00 EUR escaped an authority's order." in printed


@pytest.mark.slow
def test_a_maximum_is_an_estimate_if_any_of_its_outages_is_one(chainsim, tmp_path):
    # Birch's worst outage meets the order and runs in full, but its later ones are screened.
    back = {"pay": "2 EUR", "from": "birch", "to": "alder"}
    steps = [(600, back), (900, {"freeze": "elm"}), (4500, PAYMENT)]
    options = ("--targets", "alder,birch")
    printed = stressed(chainsim, tmp_path, steps, *options)
    assert re.search(r"birch [0-9:]+ ~2.00", printed)
    assert re.search(r"alder [0-9:]+ 5.00", printed)  # a finding names this outage
    assert "~" not in stressed(chainsim, tmp_path, steps, *options, "--full")


def test_a_shortened_name_does_not_look_like_an_estimate():
    assert shortened([("Central Bank of Ceylon",)], 9) == [("Cent…ylon",)]
