"""The shipped sovereign market, with an auction that reads its bids from a file."""

from pathlib import Path

import pytest

from scenarios.loader import ScenarioErrors, load_text, resolved_toml
from scenarios.schema import Scenario
from scenarios.workload.auction import Auction, log_of

BASE = """
name = "own"
duration = "60s"
calendar = { start = 2021-03-03, day = "10s" }
validators = [
  { id = "mof", role = "ministry", city = "lahore" }, { id = "sbp", role = "central-bank", city = "lahore" },
]
[network]
latency = { kind = "constant", value = "5ms" }
[genesis]
include = "sovereign"
"""  # noqa: E501
AUCTION = """
[[workload]]
kind = "auction"
id = "ours"
series = "PIB-3Y-20AUG2023"
target = "9000000000.00 PKR"
bids = FILE
opens = "1s"
first_bid = "2s"
closes = "7s"
allots = "8s"
settles = "13s"
"""
BID_FILE = (
    "bid,amount_pkr_m,price,remarks\n1,1500.000,95.6713,first\n2,250.500,94.1,x\n3,1.000,94,\n"
)
BIDS = [(1, 150_000_000_000, 956_713), (2, 25_050_000_000, 941_000), (3, 100_000_000, 940_000)]


def sovereign(text: str, folder: Path, *settings: str) -> Scenario:
    return load_text(BASE + text, "own", settings, folder=folder)


def bids(folder: Path, content: str | bytes, named: str = '"bids.csv"') -> list[tuple[int, ...]]:
    data = content if isinstance(content, bytes) else content.encode()
    (folder / "bids.csv").write_bytes(data)
    made = sovereign(AUCTION.replace("FILE", named), folder)
    assert load_text(resolved_toml(made)) == made, "it runs again without the file"
    workload = made.workload[0]
    assert isinstance(workload, Auction)
    return [(bid.number, bid.amount, bid.price_e4) for bid in log_of(workload.bids)]


def bid_error(folder: Path, content: str | bytes, named: str = '"bids.csv"') -> str:
    with pytest.raises(ScenarioErrors) as wrong:
        bids(folder, content, named)
    [error] = wrong.value.errors
    return error.message
