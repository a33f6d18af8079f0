"""Generates markets without faults, in which investors keep accounts at several custodians.

The steps keep one order, so no result depends on timing. Most succeed; none states an expectation.
Coupons, logs and unordered steps bring cash into second accounts, with which investors then buy.
"""

from datetime import date

from scenarios.support.rng import Stream

LONG_NAMES = {
    "east": "east-digital-asset-exchange",
    "north": "national-bank-of-the-north",
    "ida": "teachers-provident-fund",
}
EXCHANGES = ("east", "west")
BANKS = ("north", "south")
INVESTORS = ("ida", "joe", "kim")
STEPS = 12
SECONDS_APART = 4
INFLOWS = {"1s": (date(2027, 3, 11), "00:36"), "70s": (date(2027, 3, 12), "18:00")}
"""Times before and after the first steps, each with the date and clock time of a log's row."""
AFTER_COUPON_S = 92
AFTER_ALL_S = 130


class _Market:
    def __init__(self, seed: int) -> None:
        self.draw = draw = Stream(seed, "custody")
        self.schema = draw.pick((5, 6, 6))
        self.may_move = draw.below(4) == 0  # Release 0.13.0 refuses such a market.
        names = draw.pick(({}, LONG_NAMES))
        self.exchanges = [names.get(id_, id_) for id_ in EXCHANGES]
        self.banks = [names.get(id_, id_) for id_ in BANKS]
        self.investors = [names.get(id_, id_) for id_ in INVESTORS]
        self.custodians = {investor: draw.pick(self.exchanges) for investor in self.investors}
        self.saver = draw.pick((None, *self.investors, *self.investors))
        """The investor, if any, whose usual account is too small for most purchases."""

    def parties(self) -> list[dict]:
        rich = ["9000000 USD", "900000 USD BOND"]
        exchange = {"role": "exchange", "licence": "LICENSED", "balance": rich}
        parties = [
            {"id": "ministry", "role": "ministry", "balance": rich[:1]},
            {"id": "cb", "role": "central-bank"},
            {"id": "regulator", "role": "licensor"},
            {"id": "registrar", "role": "registrar"},
            *({"id": id_} | exchange for id_ in self.exchanges),
            *({"id": id_, "role": "bank", "balance": rich} for id_ in self.banks),
        ]
        for id_, custodian in self.custodians.items():
            balance = ["950 USD" if id_ == self.saver else "200000 USD", "50000 USD BOND"]
            parties.append(
                {"id": id_, "role": "investor", "custodian": custodian, "balance": balance}
            )
        return parties

    def second_accounts(self, investor: str) -> list[dict]:
        custodian = self.draw.pick((*self.banks, *self.banks, *self.exchanges))
        kept = {"owner": investor, "custodian": custodian}
        safe = kept | {"id": f"{investor}/safe", "balance": ["50000 USD BOND"]}
        till = kept | {"id": f"{investor}/till", "balance": ["90000 USD"]}
        return self.draw.pick(
            (
                *[[safe]] * 4,  # Only for this one do the steps decide where the cash goes.
                [safe | {"balance": ["50000 USD BOND", "90000 USD"]}],
                [safe | {"cash_account": till["id"]}, till],
                [safe, till],
            )
        )

    def business(self) -> dict:
        draw = self.draw
        investor, bank = draw.pick(self.investors), draw.pick(self.banks)
        name = draw.pick((investor, f"{investor}/safe", f"{investor}/safe"))
        face = f"{draw.between(1, 5)}000 USD BOND"
        price = {"for": f"{draw.between(900, 5000)} USD"}
        sale = {"sell": face, "from": name, "to": bank} | price
        purchase = {"sell": face, "from": bank, "to": name} | price
        deposit = f"{draw.pick((100, 30_000, 30_000))} USD"
        return draw.pick(
            (
                *[sale, purchase] * 3,
                {"issue": face, "to": name},
                {"pay": face, "from": bank, "to": name},
                draw.pick(({"pay": deposit, "from": bank}, {"issue": deposit})) | {"to": name},
                draw.pick(({"pay": "50 USD", "to": bank}, {"redeem": "50 USD"})) | {"from": name},
            )
        )

    def orders(self, number: int) -> list[dict]:
        """Steps of the authorities, with the business that they affect."""
        draw = self.draw
        investor, exchange = draw.pick(self.investors), draw.pick(self.exchanges)
        frozen, new = draw.pick((investor, f"{investor}/cash")), f"new{number}"
        # Only a new account releases an investor from a custodian that has lost its licence.
        opening = {"tx": "ACCOUNT_OPEN", "from": draw.pick(self.banks), "cosigners": [investor]}
        opening["body"] = {"id": f"{investor}/{new}", "owner": investor}
        choices = [
            [{"freeze": frozen}, self.business(), {"unfreeze": frozen}],
            [{"suspend": exchange}, self.business(), {"license": exchange}],
            [{"revoke": self.custodians[investor]}, opening],
            [{"onboard": new, "by": exchange}, {"pay": "9 USD", "from": investor, "to": new}],
            [{"admit": new}, self.business(), {"expel": new}],
        ]
        if self.may_move and draw.below(2):
            subject = draw.pick((investor, self.custodians[investor]))
            return [{"move": subject, "to": draw.pick(self.banks)}]
        return draw.pick(choices)

    def steps(self) -> list[dict]:
        steps: list[dict] = []
        count = self.draw.between(2, STEPS)
        while len(steps) < count:
            steps += self.orders(len(steps)) if self.draw.below(6) == 0 else [self.business()]
        # Without times, a verb may overtake an order against its custodian.
        is_timed = self.draw.below(2) or any({"suspend", "revoke"} & set(it) for it in steps)
        if is_timed:
            for number, step in enumerate(steps):
                step["at"] = f"{2 + SECONDS_APART * number}s"
        return steps + self.reinvestments()

    def reinvestments(self) -> list[dict]:
        """Deals in second accounts after the coupon, which is 1,500 USD on an opening holding."""
        draw, deals = self.draw, []
        for number in range(draw.between(1, 3)):
            name, bank = self.second_account(), draw.pick(self.banks)
            face, price = "1000 USD BOND", {"for": f"{draw.between(900, 1500)} USD"}
            purchase = {"sell": face, "from": bank, "to": name} | price
            sale = {"sell": face, "from": name, "to": bank} | price
            deal = draw.pick((purchase, purchase, {"issue": face, "to": name}, sale))
            deals.append(deal | {"at": f"{AFTER_COUPON_S + SECONDS_APART * number}s"})
        return deals

    def second_account(self) -> str:
        investor = self.draw.pick(self.investors)
        return f"{self.draw.pick((self.saver, self.saver, investor)) or investor}/safe"

    def side_payments(self) -> list[dict]:
        """Workloads that move the cash of second accounts outside the order of the verbs."""
        draw, workloads = self.draw, []
        bank = draw.pick(self.banks)
        if draw.below(2):
            body = {"source": f"{bank}/cash", "target": self.second_account(), "amount": "7000 USD"}
            step = {"at": draw.pick(list(INFLOWS)), "from": bank, "tx": "TRANSFER", "body": body}
            workloads.append({"kind": "script", "steps": [step | {"wait": False}]})
        # Loading refuses a log that names an account which a move has emptied.
        if draw.below(2) and not self.may_move:
            day, time = draw.pick(list(INFLOWS.values()))
            row = {"date": day, "time": time, "from": f"{bank}/cash", "to": self.second_account()}
            rows = [row | {"amount": "6000 USD"}]
            if draw.below(3) == 0:  # At 115 s, this may spend the proceeds of a sale.
                back = {"date": date(2027, 3, 15), "time": "21:00", "amount": "2000 USD"}
                rows.append(back | {"from": self.second_account(), "to": f"{bank}/cash"})
            workloads.append({"kind": "log", "rows": rows})
        return workloads


def with_stated_accounts(market: dict) -> dict:
    """The market with ``pay_from`` and ``proceeds_to`` wherever a deal takes them."""
    draw = Stream(market["seed"], "custody/fields")
    second = market["genesis"]["accounts"]

    def account_of(name: str) -> str:
        owner = name.partition("/")[0]
        return draw.pick([f"{owner}/cash", *(it["id"] for it in second if it["owner"] == owner)])

    steps = []
    for step in market["steps"]:
        fields = {}
        if "sell" in step or step.get("issue", "").endswith("BOND"):
            fields["pay_from"] = account_of(step["to"])
        if "sell" in step:
            fields["proceeds_to"] = account_of(step["from"])
        steps.append(step | fields)
    return market | {"steps": steps}


def with_later_steps(market: dict) -> dict:
    """The market with further steps of every kind, from ``AFTER_ALL_S`` on."""
    later = _Market(market["seed"])
    # These are the steps for which a sale without ``proceeds_to`` looks ahead.
    bank = later.banks[0]
    steps = [{"pay": "50 USD", "from": f"{id_}/safe", "to": bank} for id_ in later.investors]
    steps += [later.business(), *later.orders(2 * STEPS), later.business()]
    for number, step in enumerate(steps):
        step["at"] = f"{AFTER_ALL_S + SECONDS_APART * number}s"
    return market | {"steps": market["steps"] + steps}


def custody_market(seed: int) -> dict:
    """The scenario file of a seed, as tables. A coupon is paid on its third business day."""
    market = _Market(seed)
    dates = {"issue_date": date(2025, 9, 15), "maturity_date": date(2030, 9, 15)}
    accounts = [it for id_ in market.investors for it in market.second_accounts(id_)]
    steps = market.steps()
    consensus = {"protocol": ("pbft", "qbft")[seed % 2], "signatures": "fast"}
    if not any("admit" in step for step in steps):
        # Only a new node needs status messages, which take half the time of an idle run.
        consensus["status_interval"] = "20s"
    return {
        "schema": market.schema,
        "name": "generated-custody",
        "seed": seed,
        "duration": "200s",
        "validators": 4,
        "calendar": {"start": date(2027, 3, 11), "day": "40s"},
        "consensus": consensus,
        "genesis": {
            "include": "none",
            "regulations_commenced": True,
            "currencies": ["USD"],
            "parties": market.parties(),
            "accounts": accounts,
            "series": [{"id": "BOND", "instrument": "bond", "coupon": "6%"} | dates],
        },
        "steps": steps,
        "workload": [{"kind": "days"}, {"kind": "coupons"}, *market.side_payments()],
    }
