"""Generates small markets in one real day that combine the features of a network's design.

Each market draws its protocol, owners, entry nodes, standby sites, business and overlapping faults
independently, so that every feature meets every other. A new feature joins this generator.
"""

from collections.abc import Iterator
from datetime import date, timedelta

from scenarios.support.rng import Stream
from tests.properties.settlement_markets import HOUR, START, Table
from tests.properties.site_messages import crafted_message

PROTOCOLS = ("pbft", "qbft", "raft")
CITIES = ("north", "south", "east", "west", "hill")
BANKS = ("alder", "birch", "cedar")
RICE = "RICE"
"""The commodity whose vault reports its stock."""
OPENS, CLOSES = 9 * HOUR, 12 * HOUR
"""Times are drawn in minutes."""
STOPPING = ("crash", "crash", "isolate", "partition")


def site_market(
    seed: int,
    *,
    has_verbs: bool = False,
    has_outsider: bool = False,
    has_view_change: bool = False,
    has_early_timer: bool = False,
    has_crafted_message: bool = False,
    has_addressed_steps: bool = False,
    has_leaders: bool = False,
    has_configure: bool = False,
    has_shortfalls: bool = False,
    has_onboarding: bool = False,
    has_clock_settings: bool = False,
) -> Table:
    """The scenario file of a seed, as tables. The protocols take turns by seed."""
    draw = Stream(seed, "sites")
    # Faults that act on single messages keep idle time from being skipped, so they are cheap only
    # with slow timers.
    has_slow_timers = draw.below(3) > 0
    timeout_s = 20 if has_slow_timers else 2
    validators = _validators(draw)
    protocol = PROTOCOLS[seed % len(PROTOCOLS)]
    gateway_count = 0 if protocol == "raft" else draw.pick((0, 1, 2, 2))  # Raft has no observers
    gateways = [_site(draw, f"gate{number}") for number in range(gateway_count)]
    nodes = [node["id"] for node in (*validators, *gateways)]
    market = {
        "schema": 6,
        "name": "generated-sites",
        "seed": seed,
        "duration": f"{CLOSES + 4 * HOUR}m",
        "calendar": {"start": START, "day": "24h", "hours": "09:00-12:00"},
        "consensus": {
            "protocol": protocol,
            "signatures": "fast",
            "request_timeout": f"{timeout_s}s",
            "view_change_timeout": f"{timeout_s}s",
            "status_interval": f"{timeout_s // 2}s",
        },
        "network": _network(draw),
        "validators": validators,
        "observers": gateways,
        "genesis": _genesis(draw, [*validators, *gateways]),
        "workload": list(_business(draw)),
        "expect": {"beside": "undisturbed", "refusals": "ignore"},
    }
    _add_stages(Stream(seed, "sites/stages"), market["workload"][1])
    if not draw.below(3):
        market["clients"] = {"via": draw.pick(("nearest", nodes[-1:], nodes[-1:], nodes[-2:]))}
    if not draw.below(5):
        market["network"]["transport"] = "tcp"
    market["faults"] = _faults(draw, market, has_slow_timers=has_slow_timers)
    _extend_to_standbys(Stream(seed, "both sites"), market["faults"])
    market["faults"] += _divergence(Stream(seed, "sites/diverge"), market)
    if has_outsider and protocol != "raft":
        market["faults"].append(_outsider(Stream(seed, "sites/outsider")))
    if has_view_change and protocol != "raft":
        market["faults"].append(_view_change(Stream(seed, "sites/change-view"), market))
    if has_early_timer:
        market["faults"].append(_early_timer(Stream(seed, "sites/fire-timer"), protocol))
    if has_crafted_message and protocol != "raft":
        own = Stream(seed, "sites/send-message")
        market["faults"].append(crafted_message(own, market, own.between(OPENS, CLOSES - 10)))
    if seed % 2:
        market["expect"]["checks"] = ["tests.own_checks:Bookkeeper"]
    if seed % 16 < 2:
        # Old version: the migration of older files and their rules must meet every feature too.
        market["schema"], market["genesis"]["rules_version"] = 4, 8
    if seed % 8 == 5:
        market["workload"].append(_admission(Stream(seed, "sites/admission")))
    if seed % 10 == 6 and not has_verbs:  # The holdings of verbs are compared with the verbs alone.
        market["workload"].append({"kind": "trades", "rate": "6/h"})
    if has_verbs:
        _add_verbs(Stream(seed, "sites/verbs"), market)
        if "rules_version" not in market["genesis"]:
            _add_fixings(Stream(seed, "sites/fixings"), market)
            _add_wheat(Stream(seed, "sites/wheat"), market)
    if seed % 5 == 3 and not has_verbs:
        _add_governance(Stream(seed, "sites/governance"), market)
    if has_addressed_steps:
        _address_steps(Stream(seed, "sites/addressed"), market)
    if has_leaders and protocol != "raft":
        _list_leaders(Stream(seed, "sites/leaders"), market)
    if has_configure and protocol != "raft" and "rules_version" not in market["genesis"]:
        _add_configure(Stream(seed, "sites/configure"), market)
    if has_onboarding:
        _add_onboarding(Stream(seed, "sites/onboarding"), market)
    if has_clock_settings:
        _set_clock(Stream(seed, "sites/clock"), market)
    if has_shortfalls:  # These come last, so that they leave the other draws as they are.
        _add_shortfalls(Stream(seed, "sites/shortfalls"), market)
    return market


def _set_clock(draw: Stream, market: Table) -> None:
    """State when the run ends and whether closed days take time, whatever the schema implies."""
    market["ends_with_work"] = not draw.below(2)
    market["calendar"]["skip_closed_days"] = not draw.below(2)


def _add_onboarding(draw: Stream, market: Table) -> None:
    """An exchange is licensed stage by stage, and registers two customers from home or abroad."""
    city = _cities(market)[0]
    market["genesis"]["country"] = "DE"
    market["genesis"]["parties"] += [
        {"id": "licensor", "role": "licensor", "city": city},
        {"id": "registrar", "role": "registrar", "city": city},
        {"id": "venue", "role": "exchange", "licence": "NONE", "city": city},
    ]
    onboarding = {"kind": "onboarding", "clients": 2, "step": "10m"}
    onboarding["start"] = f"{draw.between(OPENS, OPENS + HOUR)}m"
    market["workload"].append(onboarding | draw.pick(({}, {"country": "AE"})))


def _list_leaders(draw: Stream, market: Table) -> None:
    """Let only some validators lead. An outage may then hit all of them and leave a quorum."""
    ids = [validator["id"] for validator in market["validators"]]
    some = draw.sample(ids, draw.between(1, len(ids) - 1))
    market["consensus"]["leaders"] = draw.pick((some, some, ["owner:group"]))


def _add_configure(draw: Stream, market: Table) -> None:
    """Change the leaders or the size of blocks during business hours."""
    ids = [validator["id"] for validator in market["validators"]]
    change = draw.pick(({"leaders": draw.sample(ids, 3)}, {"block_max_txs": 5}))
    step = {"configure": change, "at": f"{draw.between(OPENS, CLOSES - 10)}m", "expect_code": "any"}
    market["workload"].append({"kind": "verbs", "steps": [step]})


def _address_steps(draw: Stream, market: Table) -> None:
    """Give half of the verbs and scripted steps an entry node, after adding some payments."""
    payments = []
    for _ in range(4):
        payer, payee = draw.sample(BANKS, 2)
        body = {"source": f"{payer}/cash", "target": f"{payee}/cash", "amount": "1.00 EUR"}
        at = f"{draw.between(OPENS, CLOSES - 10)}m"
        payments.append({"at": at, "from": payer, "tx": "TRANSFER", "body": body})
    if "steps" not in market:  # The holdings of verbs are compared with the verbs alone.
        market["workload"].append({"kind": "script", "steps": payments})
    for table in (market, *market["workload"]):
        for step in table.get("steps", ()):
            if draw.below(2):
                step["via"] = draw.pick((*market["validators"], *market["observers"]))["id"]


def _add_governance(draw: Stream, market: Table) -> None:
    """An exchange is licensed, takes a client and a seat, and loses its licence and the client."""
    for role in ("licensor", "registrar"):
        market["genesis"]["parties"].append({"id": role, "role": role, "city": _cities(market)[0]})
    verbs = [
        {"onboard": "bourse", "as": "exchange", "city": draw.pick(_cities(market))},
        {"license": "bourse"},
        {"onboard": "saver", "by": "bourse"},
        {"pay": "100.00 EUR", "from": draw.pick(BANKS), "to": "saver"},
    ]
    if market["consensus"]["protocol"] != "raft":
        verbs += {"admit": "bourse"}, {"expel": draw.pick(market["validators"])["id"]}
    verbs.append({draw.pick(("suspend", "revoke")): "bourse"})
    by = draw.pick(({}, {"by": "licensor"}))
    verbs.append({"move": draw.pick(("bourse", "saver")), "to": draw.pick(BANKS)} | by)
    verbs.append({"pay": "40.00 EUR", "from": "saver", "to": draw.pick(BANKS)})
    minutes = sorted(draw.between(OPENS, CLOSES - 10) for _ in verbs)
    timed = zip(verbs, minutes, strict=True)
    steps = [verb | {"at": f"{minute}m", "expect_code": "any"} for verb, minute in timed]
    market["workload"].append({"kind": "verbs", "steps": steps})


def _add_vault(market: Table) -> None:
    """Add a vault, unless there is one, and move the treasury to a city that partitions list."""
    genesis = market["genesis"]
    if any(party["id"] == "vault" for party in genesis["parties"]):
        return
    genesis["parties"].append({"id": "vault", "role": "vault", "city": _cities(market)[0]})
    treasury = next(party for party in genesis["parties"] if party["id"] == "treasury")
    treasury["city"] = _cities(market)[0]
    if treasury.get("standby", {}).get("city") == treasury["city"]:
        del treasury["standby"]  # a standby must be in another city


def _add_shortfalls(draw: Stream, market: Table) -> None:
    """Each bank gets 10 tonnes of rice. The vault reports more or less than those 30 tonnes while
    the banks sell and redeem, and the authorities halt the rice or the bond for a time."""
    _add_vault(market)
    market["genesis"]["series"].append({"id": RICE, "instrument": "commodity", "unit": "tonne"})
    timed = [(OPENS + 1, {"issue": f"10 tonnes {RICE}", "to": bank}) for bank in BANKS]
    for _ in range(12):
        giver, taker = draw.sample(BANKS, 2)
        amount = f"{draw.between(1, 4)} tonnes {RICE}"
        report = {"attest": f"{draw.pick((0, 5, 12, 20, 29, 40))} tonnes {RICE}"}
        sale = {"sell": amount, "from": giver, "to": taker, "for": "100 EUR"}
        others = {"redeem": amount, "from": giver}, {"issue": amount, "to": taker}
        verb = draw.pick((report, report, sale, sale, *others))
        timed.append((draw.between(OPENS + 5, CLOSES - 10), verb))
    series, minute = draw.pick((RICE, "BOND")), draw.between(OPENS + 5, CLOSES - 50)
    stop = {"redemptions": "stop"} if series == RICE and minute % 2 else {}
    timed.append((minute, {"halt": series} | stop))
    if draw.below(3):
        timed.append((minute + draw.between(1, 40), {"resume": series}))
    steps = []
    for minute, verb in sorted(timed, key=lambda entry: entry[0]):
        order = draw.pick(({}, {}, {"wait": False}))
        steps.append(verb | order | {"at": f"{minute}m", "expect_code": "any"})
    market["workload"].append({"kind": "verbs", "steps": steps})
    if draw.below(2):  # Business may then overtake a report.
        at = f"{draw.between(OPENS + 5, CLOSES - 40)}m"
        market["faults"].append({"kind": "crash", "nodes": ["vault"], "at": at, "for": "30m"})


def _add_verbs(draw: Stream, market: Table) -> None:
    """Verbs in a bill and in gold, which no other workload touches. Some can't succeed."""
    _add_vault(market)
    market["genesis"]["series"] += [
        {"id": "BILL", "instrument": "bill", "maturity_date": START + timedelta(weeks=13)},
        {"id": "GOLD", "instrument": "commodity", "metal": "gold"},
    ]
    market["steps"] = []
    for number, minute in enumerate(sorted(draw.between(OPENS, CLOSES - 10) for _ in range(12))):
        giver, taker = draw.sample(BANKS, 2)
        size = draw.between(3, 9) if number < 5 else draw.between(1, 3)
        amount = draw.pick((f"{size}000 EUR BILL", f"{size} oz GOLD"))
        choices = (
            [{"issue": amount, "to": taker}],
            [{"pay": amount, "from": giver, "to": taker, "travel_data": f"{giver} to {taker}"}],
            [{"sell": amount, "from": giver, "to": taker, "for": f"{size}100 EUR"}],
            [{"redeem": f"{size} oz GOLD", "from": giver}],
            [{"freeze": giver}, {"unfreeze": giver}],
        )
        if number % 2:  # The accounts are the usual ones, which the recount of holdings assumes.
            choices[2][0].update(pay_from=f"{taker}/cash", proceeds_to=f"{giver}/cash")
            if "BILL" in amount:
                choices[0][0].update(pay_from=f"{taker}/cash")
        common = {"expect_code": "any"} | draw.pick(({}, {}, {"wait": False}))
        if number % 3 == 2:
            common["reference"] = f"verb-{number}"
        for delay, verb in enumerate(choices[0] if number < 5 else draw.pick(choices)):
            own = {"at": f"{minute + 5 * delay}m", "origin": f"#{len(market['steps'])}"}
            if delay:  # An unfreeze is other business than its freeze.
                own["reference"] = f"verb-{number}-end"
            market["steps"].append(verb | common | own)


def _add_fixings(draw: Stream, market: Table) -> None:
    """The central bank moves the prices of the bill and of gold while the verbs deal in them."""
    steps = []
    for minute in sorted(draw.between(OPENS, CLOSES - 10) for _ in range(draw.below(4))):
        verb = draw.pick(
            (
                {"fix": "BILL", "yield": f"{draw.between(1, 15)}%"},
                {"fix": "BILL", "price": "-2%"},
                {"fix": "GOLD", "price": draw.between(50, 200)},
            )
        )
        order = draw.pick(({}, {}, {"wait": False}))
        steps.append(verb | order | {"at": f"{minute}m", "expect_code": "any"})
    if any(workload["kind"] == "intraday-credit" for workload in market["workload"]):
        # The banks draw at 00:00, so only a fixing at that time changes their credit.
        bond = {"fix": "BOND", "yield": f"{draw.between(1, 15)}%"}
        steps.insert(0, bond | {"at": "0m", "expect_code": "any"})
    if steps:
        market["workload"].append({"kind": "verbs", "steps": steps})
    if not draw.below(3):
        values = {"2020-03-02": draw.between(50, 200), "2030-03-04": 100}
        replay = {"kind": "prices", "series": "GOLD", "values": values, "from": "2020-03-02"}
        market["workload"].append(replay)


def _add_wheat(draw: Stream, market: Table) -> None:
    """A commodity with a unit of its own, which one bank gets and passes on."""
    wheat = {"id": "WHEAT", "instrument": "commodity", "metal": "wheat"}
    market["genesis"]["series"].append(wheat | {"unit": draw.pick(("tonne", "kilogram"))})
    giver, taker = draw.sample(BANKS, 2)
    for verb in (
        {"issue": "5 tonnes WHEAT", "to": giver},
        {"pay": "500 kg WHEAT", "from": giver, "to": taker},
    ):
        own = {"at": f"{CLOSES - 4}m", "origin": f"#{len(market['steps'])}", "expect_code": "any"}
        market["steps"].append(verb | own)


def _admission(draw: Stream) -> Table:
    """A script in which two authorities register a bank, which then opens an account."""
    minute = draw.between(OPENS, CLOSES - 10)
    registration = {"tx": "PARTY_REGISTER", "body": {"id": "newcomer", "role": "dealer"}}
    opening = {"tx": "ACCOUNT_OPEN", "body": {"id": "newcomer/cash", "owner": "newcomer"}}
    steps = [
        {"at": f"{minute}m", "from": "central", "cosigners": ["treasury"]} | registration,
        {"at": f"{minute + draw.below(5)}m", "from": "newcomer"} | opening,
    ]
    return {"kind": "script", "steps": steps}


def _extend_to_standbys(draw: Stream, faults: list[Table]) -> None:
    """Let one fault in three hit both sites of its nodes. A partition refuses that."""
    for fault in faults:
        if not draw.below(3) and fault["kind"] != "partition":
            fault["sites"] = "both"


def _divergence(draw: Stream, market: Table) -> list[Table]:
    """Sometimes a validator that diverges. Its own stream leaves the other draws as they are."""
    if draw.below(4):
        return []
    node = draw.pick(market["validators"])["id"]
    return [{"kind": "diverge", "node": node, "at": f"{draw.between(OPENS, CLOSES - 60)}m"}]


def _view_change(draw: Stream, market: Table) -> Table:
    """A call for another leader: by too few validators, by enough, or by all."""
    ids = [validator["id"] for validator in market["validators"]]
    nodes = draw.sample(ids, draw.pick((1, 2, len(ids))))
    return {"kind": "change-view", "nodes": nodes, "at": f"{draw.between(OPENS, CLOSES - 10)}m"}


def _early_timer(draw: Stream, protocol: str) -> Table:
    """A timer that expires early at all validators; one that ends a view, once it is running."""
    if protocol == "raft":
        timer = draw.pick(("election", "lease", "heartbeat"))
    else:
        timer = "request" if protocol == "pbft" else "round"
    when = {
        "event": "committed" if protocol == "raft" else "prepared",
        "count": draw.between(1, 40),
    }
    return {"kind": "fire-timer", "node": "all", "timer": timer, "when": when}


def _outsider(draw: Stream) -> Table:
    """An outsider that stays until the end."""
    name = draw.pick(({}, {"impersonates": "primary"}, {"impersonates": "former-keys"}))
    return {"kind": "outsider", "at": f"{draw.between(OPENS, CLOSES - 60)}m"} | name


def _network(draw: Stream) -> Table:
    if draw.below(3):
        return {"jitter": 0, "latency": {"kind": "constant", "value": f"{draw.between(2, 60)}ms"}}
    return {"latency": {"kind": "uniform", "low": "5ms", "high": "40ms"}}


def _site(draw: Stream, id_: str) -> Table:
    """A node or party in some city; every other one has a standby site in another. Sites crowd into
    a few cities, so that one outage often hits the quorum, an entry node and a party together."""
    city = draw.pick((*CITIES[:1] * 2, *CITIES[1:4]))
    spare = draw.pick([other for other in CITIES if other != city])
    site: Table = {"id": id_, "city": city}
    if draw.below(2):
        site["standby"] = {"city": spare, "after": f"{draw.pick((3, 10, 25))}m"}
    return site


def _validators(draw: Stream) -> list[Table]:
    ids = [f"v{number}" for number in range(draw.pick((4, 4, 4, 5)))]
    if draw.below(2):
        ids[draw.below(len(ids))] = BANKS[0]  # a bank that runs a validator
    validators = [_site(draw, id_) for id_ in ids]
    for validator in validators:
        if validator["id"] in BANKS:
            validator["role"] = "bank"
    for validator in draw.sample(validators, 2):
        validator["owner"] = "group"
    return validators


def _route(draw: Stream, nodes: list[Table], city: str | None) -> list[str]:
    """One or two entry nodes. As in practice, the first is often in the party's own city."""
    ids = [node["id"] for node in draw.sample(nodes, len(nodes))]
    near = [node["id"] for node in nodes if node["city"] == city]
    first = draw.pick(draw.pick((near or ids, ids)))
    return list(dict.fromkeys([first, *ids]))[: draw.pick((1, 1, 2))]


def _genesis(draw: Stream, nodes: list[Table]) -> Table:
    roles = {"central": "central-bank", "treasury": "ministry"} | dict.fromkeys(BANKS, "bank")
    parties = []
    for id_, role in roles.items():
        # A party that runs a validator has that validator's sites.
        party = {"id": id_} if any(node["id"] == id_ for node in nodes) else _site(draw, id_)
        if not draw.below(3):
            party["via"] = _route(draw, nodes, party.get("city"))
        parties.append(party | {"role": role})
    accounts = [{"id": "treasury/cash", "owner": "treasury"}]
    for bank in BANKS:
        cash = draw.pick((3_000, 15_000, 2_000_000))
        accounts.append({"id": f"{bank}/cash", "owner": bank, "balance": [f"{cash}.00 EUR"]})
        accounts.append({"id": f"{bank}/bonds", "owner": bank, "balance": ["40000.00 EUR BOND"]})
    bond = {
        "id": "BOND",
        "instrument": "bond",
        "issue_date": date(2026, 6, 15),
        "maturity_date": date(2031, 6, 15),
        "coupon": 3,
        "denomination": "1000.00 EUR",
        "issuer_account": "treasury/cash",
    }
    return {
        "include": "none",
        "currencies": ["EUR"],
        "parties": parties,
        "accounts": accounts,
        "series": [bond],
    }


def _add_stages(draw: Stream, load: Table) -> None:
    """Lets the load of some markets rise and fall during the three opening hours."""
    if not draw.below(4):
        del load["rate"]
        load["stages"] = [{"for": "1h", "rate": f"{draw.between(2, 12)}/h"} for _ in range(3)]


def _business(draw: Stream) -> Iterator[Table]:
    yield {"kind": "days"}
    queue = draw.pick(({}, {"queue": True}, *[{"queue": True, "deadline": "15m"}] * 2))
    amounts = {"smallest": "10.00 EUR", "largest": "9000.00 EUR"}
    yield {"kind": "transfers", "rate": "6/h", "arrivals": "random"} | amounts | queue
    if not draw.below(3):
        yield {
            "kind": "dvp",
            "series": "BOND",
            "between": list(BANKS),
            "rate": "1/h",
            "arrivals": "random",
            "units": 3,
            "deadline": draw.pick(("20m", "2h")),
            "queue": not draw.below(2),
        }
    if not draw.below(4):
        yield {"kind": "intraday-credit", "haircut": 80, "parties": list(BANKS)}


def _faults(draw: Stream, market: Table, *, has_slow_timers: bool) -> list[Table]:
    """One to three faults. Most later ones begin during the one before, and some cover the
    opening or the close."""
    faults: list[Table] = []
    start = end = 0
    for _ in range(draw.pick((1, 2, 2, 3))):
        if faults and draw.below(4):
            start = draw.between(start, end - 1)
        else:
            start = draw.between(OPENS - 20, CLOSES - 10)
        end = start + draw.between(2, draw.pick((20, 100)))
        if has_slow_timers and draw.below(2):
            fault = _impairment(draw, market)
        else:
            fault = _outage(draw, market)
        faults.append(fault | {"at": f"{start}m", "for": f"{end - start}m"})
    crashes = [fault for fault in faults if fault["kind"] == "crash"]
    if crashes and not draw.below(6):
        # An operator brings one validator back before the crash is repaired.
        minute = int(crashes[0]["at"][:-1]) + 1
        validator = draw.pick(market["validators"])["id"]
        faults.append({"kind": "restart", "node": validator, "at": f"{minute}m"})
    return faults


def _outage(draw: Stream, market: Table) -> Table:
    """A fault that takes a city, an owner, some nodes or a party's client out."""
    validators = [node["id"] for node in market["validators"]]
    used = [node["city"] for node in (*market["validators"], *market["observers"])]
    targets = draw.pick(
        (
            [f"city:{draw.pick(used)}"],
            [f"city:{draw.pick(used)}"],
            ["owner:group"],
            draw.sample(validators, 2),
            [_entry_node(draw, market)],
            [_client(draw, market)],
        )
    )
    kind = draw.pick(STOPPING)
    if kind == "partition" and targets == ["owner:group"]:
        kind = "isolate"  # a partition can't name an owner
    if kind != "partition":
        return {"kind": kind, "nodes": targets}
    if not targets[0].startswith("city:"):
        return {"kind": kind, "groups": [targets]}
    # Clients that a partition doesn't list would reach both sides.
    others = [f"city:{city}" for city in _cities(market) if f"city:{city}" not in targets]
    return {"kind": kind, "groups": [targets, others]}


def _impairment(draw: Stream, market: Table) -> Table:
    """A fault that stops or slows only one direction, one type of message or one machine."""
    validators = [node["id"] for node in market["validators"]]
    node, client = _entry_node(draw, market), _client(draw, market)
    others = [id_ for id_ in validators if id_ != node]
    return draw.pick(
        (
            {"kind": "link", "from": others, "to": node, "loss": 1.0},
            {"kind": "link", "from": node, "to": others, "loss": 1.0},
            {"kind": "link", "from": client, "to": node, "loss": 1.0},
            {"kind": "link", "from": draw.pick((node, client)), "loss": 0.7},
            {"kind": "flapping", "from": draw.pick((node, client)), "down": "3m", "up": "1m"},
            {
                "kind": "clog",
                "node" if node in validators[::2] else "to": draw.pick((node, client)),
            },
            {"kind": "mangle", "from": node, "type": "request", "drop": True},
            {"kind": "mangle", "from": node, "type": "reply", "drop": True},
            {"kind": "pause", "node": draw.pick((node, client))},
            {"kind": "slow-fsync", "node": node, "factor": 3.0},
        )
    )


def _entry_node(draw: Stream, market: Table) -> str:
    """A node that some party names as an entry node, or any validator if there is none."""
    routes = [party.get("via", ()) for party in market["genesis"]["parties"]]
    routes.append(market.get("clients", {}).get("via", ()))
    named = [node for route in routes if route != "nearest" for node in route]
    return draw.pick(named or [node["id"] for node in market["validators"]])


def _client(draw: Stream, market: Table) -> str:
    party = draw.pick((*BANKS, "central"))
    runs_validator = any(node["id"] == party for node in market["validators"])
    return f"{party}.desk" if runs_validator else party


def _cities(market: Table) -> list[str]:
    """The cities in which some node or party begins."""
    parties = [party for party in market["genesis"]["parties"] if party["id"] != "treasury"]
    sites = (*market["validators"], *market["observers"], *parties)
    return sorted({site["city"] for site in sites if "city" in site})
