"""A market with business of its own, and the check that a saved test repeats its run."""

from chainsim.runs.build import build
from chainsim.testing import Cluster
from scenarios.loader import load_text, resolved_toml

BUSY = """
schema = 6
name = "busy"
validators = 4
duration = "70s"
ends_with_work = true
consensus.signatures = "fast"
calendar = { start = 2027-03-01, day = "20s" }
workload = [{ kind = "days", start = "500ms" }, { kind = "coupons", start = "500ms" }]
faults = [{ kind = "partition", groups = [["v0", "v1"], ["v2", "v3"]], at = "29s", for = "5s" }]
steps = [
  { at = "2s", issue = "1000.00 USD BOND", to = "alice" },
  { at = "30s", sell = "100.00 USD BOND", from = "alice", to = "bob", for = "99.00 USD" },
]
[genesis]
include = "none"
currencies = ["USD"]
parties = [
  { id = "ministry", role = "ministry", balance = ["1000.00 USD"] },
  { id = "cb", role = "central-bank" },
  { id = "vault", role = "vault" },
  { id = "alice", role = "bank", balance = ["100000.00 USD"] },
  { id = "bob", role = "bank", balance = ["500.00 USD"] },
]
series = [
  { id = "BOND", instrument = "bond", coupon = "5%", maturity_date = 2027-03-04 },
  { id = "GOLD", instrument = "commodity", metal = "gold" },
]
"""


def saved_digest(cluster: Cluster) -> str:
    """The digest of the cluster's saved file, run as the command line runs it."""
    return build(load_text(resolved_toml(cluster.scenario)), memoise=True).run().digest
