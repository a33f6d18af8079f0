"""A scenario with a token, a private bond and a bond of the state, which one contract governs."""

from chainsim.contracts import Contract, Money, call


class Mint(Contract):
    @call
    def issue(self, amounts: list[Money]) -> None:
        for amount in amounts:
            self.mint(amount, to="ann")

    @call
    def retire(self, amount: Money) -> None:
        self.burn(self.reserve(amount))


MARKET = f"""
schema = 6
name = "tokens"
duration = "9s"
validators = 4
consensus.signatures = "fast"
calendar = {{ start = 2027-03-01, day = "10s" }}
contracts.mint.code = "{__name__}:Mint"
STEPS
[genesis]
include = "none"
currencies = ["USD"]
policies.programme_cap = "10000 USD"
parties = [
  {{ id = "ministry", role = "ministry" }},
  {{ id = "central-bank", role = "central-bank" }},
  {{ id = "vault", role = "vault" }},
  {{ id = "dealer", role = "bank" }},
  {{ id = "ann", role = "bank", balance = ["2.000 GOLD-FUND", "50000 USD NOTE"] }},
]

[[genesis.series]]
id = "GOLD-FUND"
instrument = "token"
contract = "mint"
issuer_account = "dealer/cash"

[[genesis.series]]
id = "NOTE"
instrument = "bond"
contract = "mint"
issuer_account = "dealer/cash"
maturity_date = 2030-03-01

[[genesis.series]]
id = "STATE"
instrument = "bond"
contract = "mint"
maturity_date = 2030-03-01
"""
STEPS = """
[[steps]]
at = "2s"
call = "mint.issue(amounts=['100.000 GOLD-FUND', '7000 USD STATE'])"
by = "ministry"
cosigner = "central-bank"

[[steps]]
at = "3s"
call = "mint.retire(amount='0.5 GOLD-FUND')"
by = "ann"

[[steps]]
at = "4s"
fix = "GOLD-FUND"
price = 150
"""
