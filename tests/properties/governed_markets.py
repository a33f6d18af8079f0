"""Generates markets in which parties, licences and seats change during faults and attacks.

A small model, written from the manual, gives the code of each verb. It holds in the style
``strict``, where verbs keep their order and faults only delay them. In the other styles verbs race,
and only the checks judge the run.
"""

from datetime import date

from scenarios.support.rng import Stream

STYLES = ("strict", "timed", "unordered")
FIRST = ("ministry", "cb", "north", "south")
ATTACKS = (
    "equivocate", "conflicting-votes", "silent", "bogus-state", "bogus-checkpoint", "wrong-digest",
    "false-reply", "stale-replay", "delay-proposals",
)  # fmt: skip


class Model:
    """Who is registered, licensed and seated after the verbs so far."""

    def __init__(self, members):
        self.members = list(members)
        self.licences = {"north": "full", "south": "full"}
        self.custodians = {}
        """By investor; None if its onboarding has failed."""

    def onboard_investor(self, investor, firm):
        is_licensed = self.licences[firm] == "full"
        self.custodians[investor] = firm if is_licensed else None
        return "OK" if is_licensed else "E_LICENCE"

    def change_licence(self, verb, firm):
        after = {
            "noc": {"none": "noc"},
            "license": dict.fromkeys(("none", "noc", "suspended"), "full"),
            "suspend": {"full": "suspended"},
            "revoke": {"noc": "lapsed", "full": "revoked", "suspended": "revoked"},
        }[verb].get(self.licences[firm])
        if after is None:
            return "E_EDGE"
        del self.licences[firm]  # so that revoked firms are listed in the order of revocation
        self.licences[firm] = after
        self._unseat_revoked()
        return "OK"

    def admit(self, node):
        if node in self.members:
            return "E_DUP"
        if self.licences.get(node) == "revoked":
            return "E_LICENCE"
        self.members.append(node)
        self._unseat_revoked()
        return "OK"

    def expel(self, node):
        if len(self.members) == 4:
            return "E_QUORUM"
        self.members.remove(node)
        return "OK"

    def _unseat_revoked(self):
        for firm, licence in self.licences.items():
            if licence == "revoked" and firm in self.members and len(self.members) > 4:
                self.members.remove(firm)


def _verb(draw: Stream, model: Model, number: int) -> tuple[dict, str]:
    """The next verb, with its code."""
    firm = draw.pick(list(model.licences))
    kinds = ("firm", "investor", "pay", "noc", "license", "license", "suspend", "revoke")
    kind = (
        draw.pick((*kinds, "move", "admit", "admit", "admit", "expel", "expel"))
        if number
        else "firm"
    )
    if kind == "firm":
        model.licences[f"firm{number}"] = "none"
        return {"onboard": f"firm{number}", "as": "exchange", "country": "SG"}, "OK"
    if kind == "pay" and model.custodians:
        investor = draw.pick(list(model.custodians))
        code = "any" if model.custodians[investor] else "E_UNVERIFIED"
        payer, payee = draw.sample(("bank", investor), 2)
        return {"pay": "1.00 USD", "from": payer, "to": payee}, code
    if kind == "move" and model.custodians:
        investor = draw.pick(list(model.custodians))
        code = "OK" if model.custodians[investor] else "E_UNVERIFIED"
        by = draw.pick(({}, {"by": "regulator"}))
        return {"move": investor, "to": draw.pick(("bank", "b2"))} | by, code
    if kind in ("investor", "pay", "move"):
        investor = f"saver{number}"
        return {"onboard": investor, "by": firm}, model.onboard_investor(investor, firm)
    if kind == "admit":
        node = draw.pick((firm, firm, "stranger", "bank", "ministry"))
        return {"admit": node}, model.admit(node)
    if kind == "expel":
        node = draw.pick(model.members)
        return {"expel": node}, model.expel(node)
    verb = {"license": firm, "as": "noc"} if kind == "noc" else {kind: firm}
    return verb, model.change_licence(kind, firm)


def governed_market(seed: int) -> dict:
    """The scenario file of a seed, as tables. Styles and protocols take turns by seed."""
    draw, style = Stream(seed, "governed"), STYLES[seed % len(STYLES)]
    validators = [*FIRST, *(f"v{number}" for number in range(draw.pick((0, 0, 1, 3))))]
    model, steps, at_ms = Model(validators), [], 2000
    for number in range(12):
        verb, code = _verb(draw, model, number)
        at_ms += draw.pick((0, 1, 150, 2500))
        order = {"strict": {"wait": True}, "timed": {}, "unordered": {"wait": False}}[style]
        expected = code if style == "strict" else "any"
        steps.append(verb | order | {"at": f"{at_ms}ms", "expect_code": expected})
    nodes = list(dict.fromkeys((*validators, *(it["admit"] for it in steps if "admit" in it))))
    interval = draw.pick((1, 2, 10))
    roles = {"ministry": "ministry", "cb": "central-bank", "regulator": "licensor"}
    parties = [{"id": id_, "role": role} for id_, role in roles.items()]
    parties.append({"id": "registrar", "role": "registrar"})
    for id_, role in (
        ("north", "exchange"),
        ("south", "exchange"),
        ("bank", "bank"),
        ("b2", "bank"),
    ):
        parties.append({"id": id_, "role": role, "balance": ["1000000.00 USD"]})
    load = {"kind": "transfers", "rate": "1/s", "stop": "20s", "between": ["bank/cash", "b2/cash"]}
    ends_with_work = draw.pick((True, False))
    network = draw.pick(({}, {}, {"transport": "tcp"}, {"loss": 0.02}))
    workloads = draw.pick(([], [load], [load | {"ordered": True}]))
    faults = _faults(draw, nodes, at_ms, is_strict=style == "strict")
    is_silent, are_seats_known = faults[-1].get("behaviour") == "silent", True
    for step in steps:
        if is_silent and step.get("admit") == faults[-1]["node"]:
            are_seats_known = False  # A node that asks for nothing may never catch up.
        if not are_seats_known and ("admit" in step or "expel" in step):
            step["expect_code"] = "any"
    return {
        "schema": 6,
        "name": "generated-governance",
        "seed": seed,
        "duration": "5m",
        "ends_with_work": ends_with_work,
        "calendar": {"start": date(2027, 3, 1), "day": "24h"},
        "consensus": {
            "protocol": ("pbft", "qbft")[seed % 2],
            "signatures": "fast",
            "checkpoint_interval": interval,
            "window": 2 * max(interval, 4),
        },
        "network": network,
        "validators": [{"id": id_} for id_ in validators],
        "genesis": {"include": "none", "currencies": ["USD"], "parties": parties},
        "steps": steps,
        "workload": workloads,
        "faults": faults,
    }


def _faults(draw: Stream, nodes: list[str], last_ms: int, *, is_strict: bool) -> list[dict]:
    faults = []
    for _ in range(draw.between(1, 3)):
        # Verbs about different firms may overtake each other while the licensor is absent.
        clients = [] if is_strict else ["regulator", "registrar", "firm0"]
        fault = draw.pick(
            (
                {"kind": "crash", "node": draw.pick([*nodes, "primary", *clients])},
                {"kind": "crash", "nodes": draw.sample(nodes, 2)},
                {"kind": "isolate", "node": draw.pick([*nodes, *clients])},
                {"kind": "partition", "groups": [draw.sample(nodes, 2)]},
            )
        )
        length_s = draw.between(1, 4 if is_strict else 15)
        faults.append(fault | {"at": f"{draw.between(1500, last_ms)}ms", "for": f"{length_s}s"})
    if draw.below(2):
        attack = {"kind": "byzantine", "node": draw.pick(nodes), "behaviour": draw.pick(ATTACKS)}
        faults.append(attack | {"at": f"{draw.between(0, last_ms)}ms"})
    return faults
