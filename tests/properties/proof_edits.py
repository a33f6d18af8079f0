"""Edits the JSON of proofs by their structure, as a forger who has the whole chain but no key."""

import copy
import json

import msgspec

from chainsim.api.chains import block_source
from chainsim.api.proofs import prove
from chainsim.chain.rows import all_receipts
from chainsim.chain.walk import Walk
from nodes.ledger.store.kinds import decode_entry
from nodes.ledger.store.state import key_bytes
from scenarios.support.rng import Stream

LIE = "5,000,000"
"""A part of every invented statement, here and in ``misleading.toml``."""
ACCOUNTS = ("ash/cash", "elm/cash", "fir/cash", "elm/usd", "elm/cash\n", "elm", f"x, but {LIE} USD")
ASSETS = ("USD", "EUR", "NOTE", "GBP", "", f"USD and {LIE} EUR")


def as_json(value):
    return json.loads(msgspec.json.encode(value))


class ExecutedChain:
    """The state and the receipts of every block, with honest proofs of each receipt and name."""

    def __init__(self, run, names):
        self.trees, self.receipts = {}, {}
        with block_source(run.folder) as source:
            self.genesis, walk = source.origin.genesis, Walk(source)
            for block, _ in walk.blocks():
                self.trees[block.header.height] = walk.ledger.trees[0]
                self.receipts[block.header.height] = list(all_receipts(block))
        places = [f"{at}.{i}" for at, own in self.receipts.items() for i in range(len(own))]
        made = (prove(run.folder, run.chain.find(name))[0] for name in (*places, *names))
        self.proofs = [as_json(each.proof) for each in made]

    def state(self, height):
        return dict(decode_entry(*leaf) for leaf in self.trees[height].items())

    def entry(self, height, key):
        """A valid path to any key, which shows its value or its absence."""
        tree, name = self.trees[height], key_bytes(key)
        return as_json({"key": key, "value": tree.get(name), "path": tree.prove(name)})


def edited(chain: ExecutedChain, rng: Stream) -> dict:
    """A proof after one or two edits. Half are of holdings, and most get valid paths again."""
    is_holding = rng.chance(500_000)
    proofs = [it for it in chain.proofs if bool(it["claim"]["holdings"]) == is_holding]
    proof = copy.deepcopy(rng.pick(proofs))
    for _ in range(rng.between(1, 2)):
        if proof["segments"]:
            edit = rng.pick((_edit_claim, _edit_list, _edit_list, _splice))
            edit(proof, copy.deepcopy(rng.pick(chain.proofs)), chain, rng)
    if proof["segments"] and rng.chance(700_000):
        keys = _holding_keys(proof, chain) if is_holding else [e["key"] for e in proof["entries"]]
        proof["entries"] = [chain.entry(_height(proof), tuple(key)) for key in keys]
    return proof


def _height(proof):
    return proof["segments"][-1]["checkpoint"]["state"]["sequence"]


def _edit_claim(proof, other, _chain, rng):
    claim, pair = proof["claim"], [rng.pick(ACCOUNTS), rng.pick(ASSETS)]
    match rng.pick(("add", "rename", "remove", "asset", "swap")):
        case "add":
            claim["holdings"].append(pair)
        case "rename" if claim["holdings"]:
            part = rng.below(2)
            rng.pick(claim["holdings"])[part] = pair[part]
        case "remove" if claim["holdings"]:
            claim["holdings"].remove(rng.pick(claim["holdings"]))
        case "asset":
            claim["asset"] = rng.pick((None, pair[1]))
        case _:
            proof["claim"] = other["claim"]


def _lists(proof, rng):
    segment = rng.pick(proof["segments"])
    checkpoint = segment["checkpoint"]
    outer = proof["claim"]["holdings"], proof["entries"], proof["segments"]
    signed = checkpoint["proof"], checkpoint["state"]["members"]
    return *outer, *signed, segment["headers"], segment["receipts"]


def _edit_list(proof, other, _chain, rng):
    own, foreign = rng.pick([*zip(_lists(proof, rng), _lists(other, rng), strict=True)])
    match rng.pick(("remove", "repeat", "swap", "add")):
        case "remove" if own:
            own.remove(rng.pick(own))
        case "repeat" if own:
            own.append(rng.pick(own))
        case "add" if foreign:
            own.insert(rng.between(0, len(own)), rng.pick(foreign))
        case _:
            rng.shuffle(own)


def _splice(proof, other, chain, rng):
    match rng.pick(("path", "no owners", "other block", "later block")):
        case "path":
            key = rng.pick(("account", "series")), rng.pick(ACCOUNTS + ASSETS)
            key = (*key, "more")[: rng.pick((1, 2, 2, 3))]
            proof["entries"].append(chain.entry(_height(proof), key))
        case "no owners":
            proof["entries"] = [it for it in proof["entries"] if it["key"][0] != "account"]
        case "other block":
            proof["segments"] = [{**it, "receipts": []} for it in other["segments"]]
        case _:
            proof["segments"].append(other["segments"][-1])


def _holding_keys(proof, chain):
    """The keys that the claim would need if all its names existed."""
    state, genesis, claim = chain.state(_height(proof)), chain.genesis, proof["claim"]
    yield ("day",)
    if claim.get("asset") is not None:
        yield "supply", claim["asset"]
    for account, asset in claim["holdings"]:
        owner = getattr(state.get(("account", account)), "owner", "")
        yield from (("balance", account, asset), ("barred", owner), ("frozen", "account", account))
        if ("frozen", "account", account) not in state:
            yield "frozen", "party", owner
        if account not in [it.id for it in genesis.accounts]:
            yield "account", account
        if asset not in ("", *genesis.currencies, *(it.id for it in genesis.series)):
            yield "series", asset
        if proof["version"] == 2 and asset not in genesis.currencies:
            yield from (("halted", asset), ("paused",), ("attestation", asset))
