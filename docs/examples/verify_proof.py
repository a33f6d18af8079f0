"""Check a ledger proof against a trusted genesis, as docs/reference/proof-format.md specifies."""

import json
import sys
from base64 import b64decode
from hashlib import sha256
from pathlib import Path
from typing import Any, Literal

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey
from msgspec import UNSET, MsgspecError, Raw, convert, defstruct, to_builtins
from msgspec.json import decode as parse
from msgspec.msgpack import decode as unpack
from msgspec.msgpack import encode as pack
from msgspec.structs import astuple

Map = dict[str, Any]
MAX_BYTES = 64 * 2**20
SILENT = "the proof is silent on any halt or shortfall"


def record(name: str, **fields: Any) -> Any:
    """Define a record that is checked on decoding. A field is a type, or a type and a default."""
    specs = [(key, *f) if isinstance(f, tuple) else (key, f) for key, f in fields.items()]
    return defstruct(name, specs, kw_only=True)


# fmt: off
# Members, cosignatures, headers, postings and receipts are hashed in the order of their fields.
Member = record("Member", id=str, public_key=bytes)
Cosignature = record("Cosignature", party=str, public_key=bytes, signature=bytes)
Header = record("Header", height=int, parent=bytes, time_us=int, epoch=int, batch_digest=bytes,
                transactions_root=bytes, receipts_root=bytes, state_root=bytes)
Posting = record("Posting", account=str, asset=str, partition=str, delta=int)
Receipt = record("Receipt", height=int, index=int, client=str, number=int, type=str, code=str,
                 detail=(str, ""), minted=(list, []), postings=(list[Posting], []),
                 data=(list[tuple[str, str]], []))
Scheduled = record("Scheduled", effective=int, members=list[Member])
State = record("State", sequence=int, header_hash=bytes, reply_root=bytes, epoch=int,
               members=list[Member], scheduled=(Scheduled | None, None), proposer=(str, UNSET),
               settings=(Map, UNSET))
SETTINGS = ("leaders", "block_interval_us", "block_max_txs", "block_max_bytes",
            "request_timeout_us", "view_change_timeout_us", "first_leader")
Vote = record("Vote", type=(Literal["checkpoint"], UNSET), chain=bytes, epoch=int, sender=str,
              sequence=int, digest=bytes, signature=bytes)
Request = record("Request", type=(Literal["request"], UNSET), chain=bytes, epoch=int, sender=str,
                 number=int, operation=bytes, public_key=bytes, signature=(bytes, b""),
                 cosignatures=(list[Cosignature], []), padding=(bytes, UNSET))
Evidence = record("Evidence", height=int, receipt=bytes, leaf=int, size=int, path=list[bytes],
                  request=(Request | None, None), transactions=(int, 0),
                  request_path=(list[bytes], []))
Checkpoint = record("Checkpoint", state=State, proof=list[Vote])
Segment = record("Segment", checkpoint=Checkpoint, headers=list[bytes], receipts=list[Evidence])
Level = record("Level", bitmap=int, others=list[bytes])
Branch = record("Branch", levels=list[Level], neighbour=(tuple[str, bytes] | None, None))
Entry = record("Entry", key=tuple[str, ...], value=bytes | None, path=Branch)
Claim = record("Claim", receipt=(bytes | None, None), holdings=(list[tuple[str, str]], []),
               asset=(str | None, None))
Proof = record("Proof", format=Literal["chainsim-proof"], version=Literal[1, 2], chain=bytes,
               claim=Claim, segments=list[Segment], entries=list[Entry])
# fmt: on


def require(condition: object, problem: str) -> None:
    """Reject the proof unless the condition holds."""
    if not condition:
        raise ValueError(problem)


def sha(*parts: bytes) -> bytes:
    """Return the page's H of the joined parts."""
    return sha256(b"".join(parts)).digest()


def tagged(tag: str, *items: object) -> bytes:
    """Return the page's C of the items."""
    return pack(["chainsim/1/" + tag, *items])


def text(value: Any, *names: str) -> str | None:
    """Return the text under these nested names, if any, since bodies differ in shape."""
    for name in names:
        value = value.get(name) if isinstance(value, dict) else None
    return value if isinstance(value, str) else None


def load_genesis(path: str | Path) -> Map:
    """Read the genesis into the form that the chain id hashes."""
    genesis: Map = json.loads(
        Path(path).read_bytes(),
        object_pairs_hook=lambda pairs: {
            k: b64decode(v) if k == "public_key" and v is not None else v for k, v in pairs
        },
    )
    for holder, defaults in (
        (
            genesis,
            {"rules_version": 1, "fault_model": "byzantine", "decimals": [], "weekend": [5, 6]},
        ),
        (
            genesis["policies"],
            {"forced_transfer_exceeds": ["limits"], "deadlines_while_paused": "run"},
        ),
    ):
        for name, default in defaults.items():
            if holder.get(name) == default:
                del holder[name]
    require(
        "fault_model" not in genesis and genesis.get("resilience") is None,
        "this genesis has no proofs",
    )
    if old := genesis.get("predecessor"):
        old.update({name: b64decode(old[name]) for name in ("chain", "block", "reply_root")})
        old["entries"] = convert(old["entries"], list[tuple[bytes, bytes]])
    for series in genesis["series"]:
        if (terms := series.get("terms")) is not None:  # The encoder would pick a shorter header.
            pairs = b"".join(pack(name) + pack(value) for name, value in terms.items())
            series["terms"] = Raw(b"\xde" + len(terms).to_bytes(2, "big") + pairs)
    return genesis


def roster(members: list[Member]) -> list[tuple[str, bytes]]:
    """Check a list of members and return their ids and keys."""
    require(0 < len(members) == len({m.id for m in members}), "members are missing or repeated")
    return [astuple(member) for member in members]


def check_votes(
    checkpoint: Checkpoint, chain: bytes, epoch: int, signers: list[Member], *, allows_more: bool
) -> None:
    """Check that a quorum of the signers voted for the checkpoint's state."""
    state, votes, keys = checkpoint.state, checkpoint.proof, dict(roster(signers))
    scheduled = state.scheduled and [state.scheduled.effective, roster(state.scheduled.members)]
    optional = [] if state.proposer is UNSET else [state.proposer]
    if (settings := state.settings) is not UNSET:
        require(settings.keys() <= set(SETTINGS), "a setting is unknown")
        optional.append([[k, settings[k]] for k in SETTINGS if settings.get(k) is not None])
    digest = sha(
        tagged(
            "checkpoint-state",
            state.header_hash,
            state.reply_root,
            state.epoch,
            roster(state.members),
            scheduled,
            state.sequence,
            *optional,
        )
    )
    quorum = (len(keys) + (len(keys) - 1) // 3) // 2 + 1
    if allows_more:  # A genesis with its own quorum may have more votes, but never fewer.
        quorum = max(quorum, len(votes))
    require(
        len(votes) == len({v.sender for v in votes} & keys.keys()) == quorum,
        f"checkpoint {state.sequence} needs exactly {quorum} votes of different validators",
    )
    for v in votes:
        signed = (chain, epoch, v.sender, state.sequence, digest)
        require(
            (v.chain, v.epoch, v.sender, v.sequence, v.digest) == signed,
            "a vote is for another chain, epoch or state",
        )
        key = Ed25519PublicKey.from_public_bytes(keys[v.sender])
        key.verify(v.signature, tagged("checkpoint", *signed))


def check_headers(segment: Segment) -> dict[int, Header]:
    """Return the headers by height, walking backwards because only the last one is signed."""
    require(segment.headers, "a segment has no headers")
    state, headers = segment.checkpoint.state, {}
    height, expected = state.sequence, state.header_hash
    for packed in reversed(segment.headers):
        header = headers[height] = unpack(packed, type=Header)
        require(
            header.height == height and sha(tagged("header", *astuple(header))) == expected,
            "the headers do not lead to their checkpoint",
        )
        height, expected = height - 1, header.parent
    return headers


def check_leaf(digest: bytes, leaf: int, size: int, path: list[bytes], root: bytes) -> None:
    """Check an inclusion path by RFC 9162, section 2.1.3.2."""
    require(0 <= leaf < size, "a leaf is outside its tree")
    node, last = sha(b"\0", digest), size - 1
    for other in path:
        require(last and len(other) == 32, "an inclusion path is malformed")
        while leaf == last and not leaf & 1:  # A last node without a sibling rises unchanged.
            leaf, last = leaf >> 1, last >> 1
        node = sha(b"\1", other, node) if leaf & 1 else sha(b"\1", node, other)
        leaf, last = leaf >> 1, last >> 1
    require(last == 0 and node == root, "an inclusion path does not lead to its root")


def receipt_digest(receipt: Receipt) -> bytes:
    """Return the digest that claims and blocks know a receipt by."""
    return sha(tagged("receipt", *astuple(receipt)))  # Postings stay maps.


def check_evidence(item: Evidence, headers: dict[int, Header]) -> Receipt:
    """Check that a receipt and its request are in a block, and return the receipt."""
    receipt, r = unpack(item.receipt, type=Receipt), item.request
    require(item.height == receipt.height and item.height in headers, "a height is wrong")
    header = headers[item.height]
    check_leaf(receipt_digest(receipt), item.leaf, item.size, item.path, header.receipts_root)
    require((receipt.index < 0) == (r is None), "a request is missing or unexpected")
    if r is not None:
        require(
            (receipt.index, receipt.client, receipt.number) == (item.leaf, r.sender, r.number),
            "a request does not match its receipt",
        )
        cosigned = [astuple(c) for c in r.cosignatures]
        padding = [] if r.padding is UNSET else [sha(r.padding)]
        signed = tagged(
            "request",
            r.chain,
            r.epoch,
            r.sender,
            r.number,
            r.operation,
            r.public_key,
            [c[:2] for c in cosigned],
            *padding,
        )
        check_leaf(
            sha(tagged("request-digest", signed, r.signature, cosigned)),
            item.leaf,
            item.transactions,
            item.request_path,
            header.transactions_root,
        )
    return receipt


def check_entry(entry: Entry, root: bytes) -> Any:
    """Check an entry under the state root and return its value, or None if it is absent."""
    place, levels = sha(pack(entry.key)), entry.path.levels
    require(len(levels) <= 64, "a state path is too long")
    node = None if entry.value is None else sha(b"\0", place, sha(entry.value))
    if node is None and entry.path.neighbour:
        digits, value_hash = entry.path.neighbour
        other = bytes.fromhex(digits)
        # Without the exact length and spelling, a present entry could pose as its own neighbour.
        require(
            len(other) == 32
            and other.hex() == digits
            and other != place
            and digits.startswith(place.hex()[: len(levels)]),
            "a neighbour is misplaced",
        )
        node = sha(b"\0", other, value_hash)
    for depth, level in reversed(list(enumerate(levels))):
        bit, bitmap, hashes = 1 << int(place.hex()[depth], 16), level.bitmap, list(level.others)
        require(0 <= bitmap < 2**16 and bool(bitmap & bit) == bool(node), "a bitmap is wrong")
        if node:
            hashes.insert((bitmap & (bit - 1)).bit_count(), node)
        require([len(h) for h in hashes] == [32] * bitmap.bit_count(), "a level is malformed")
        node = sha(b"\1", bitmap.to_bytes(2, "big"), *hashes)
    require(node == root, f"entry {entry.key!a} is not under the state root")
    return None if entry.value is None else unpack(entry.value)


class Ledger:
    """This view of the proven state tracks its use, because surplus entries are forbidden."""

    def __init__(self, genesis: Map, values: dict[tuple[str, ...], Any]) -> None:
        self.values, self.unused = values, set(values)
        self.accounts = {account["id"]: account for account in genesis["accounts"]}
        self.assets = {*genesis["currencies"], *(series["id"] for series in genesis["series"])}

    def need(self, *key: Any) -> Any:
        """Return an entry's value, or None if it is proven absent."""
        require(key in self.values, f"entry {key!a} is missing")
        self.unused.discard(key)
        return self.values[key]

    def account(self, name: str) -> Any:
        """Resolve an account and return it, if it exists."""
        return self.accounts.get(name) or self.need("account", name)

    def asset(self, name: str | None) -> bool:
        """Resolve an asset and tell whether it exists."""
        return name in self.assets or (bool(name) and self.need("series", name) is not None)


def token_facts(token: str, ledger: Ledger) -> Map:
    """Return whether a token is halted and, if a vault has reported, how much of it is backed."""
    halt = ledger.need("halted", token)
    facts: Map = {"halted": halt is not None, "paused": ledger.need("paused") is not None}
    facts["stops_redemptions"] = bool(halt and halt.get("stops_redemptions"))
    if (report := ledger.need("attestation", token)) is not None:
        issued, redeemed = ledger.need("supply", token) or (0, 0)
        stock, outstanding = report["fine_units"], issued - redeemed
        facts |= {"stock": stock, "outstanding": outstanding, "reported_on": report["date"]}
        facts["missing"] = max(0, outstanding - stock)
    return facts


def holdings_facts(claim: Claim, ledger: Ledger) -> Map:
    """Check a claim of holdings and return them."""
    rows = []
    for name, asset in dict.fromkeys(claim.holdings):  # A repeat must not cover a hidden holder.
        account = ledger.account(name)
        require(account and ledger.asset(asset), "an account or asset does not exist")
        require(claim.asset in (None, asset), "a holding is of another asset")
        owner, balance = account["owner"], ledger.need("balance", name, asset) or [0, 0, 0, 0]
        frozen = (
            ledger.need("frozen", "account", name) is not None
            or ledger.need("frozen", "party", owner) is not None
        )
        rows.append(
            {
                "account": name,
                "asset": asset,
                "owner": owner,
                "balance": balance,
                "total": sum(balance) - balance[3],
                "frozen": frozen,
                "barred": ledger.need("barred", owner) is not None,
            }
        )
    if claim.asset is not None:
        issued, redeemed = ledger.need("supply", claim.asset) or (0, 0)
        require(
            sum(row["total"] for row in rows) == issued - redeemed,
            "the holdings do not add up to the supply",
        )
    return {"holdings": rows, "complete": claim.asset is not None}


def transaction_facts(receipts: list[Receipt], request: Request, ledger: Ledger) -> Map:
    """Check the entries that the first receipt needs, and return its outcome."""
    receipt, *further = receipts
    kind, data, accepted = receipt.type, dict(receipt.data), receipt.code == "OK"
    body = unpack(request.operation)["body"] if request and kind != "?" else {}
    for posting in receipt.postings:
        ledger.asset(posting.asset)
    for part in (body, body.get("delivery"), body.get("payment")):
        for field in ("source", "target", "securities_account"):
            if (name := text(part, field)) is not None:
                ledger.account(name)
    auction = ledger.need("auction", body["auction"]) if text(body, "auction") else None
    assets = (
        text(body, "delivery", "amount", "asset"),
        text(body, "scope") if kind == "CLAIM_ADD" else None,
        text(body, "amount", "asset"),
        text(body, "series"),
        text(auction, "series"),
    )
    ledger.asset(next((asset for asset in assets if asset is not None), None))
    deal = None
    if accepted and kind.startswith("PAYMENT_"):
        deal = ledger.need("payment", payment := data.get("payment") or body.get("id"))
        if kind == "PAYMENT_QUEUE" and deal and deal["status"] != "QUEUED":
            require(
                any(
                    r.type in ("PAYMENT_SETTLE", "PAYMENT_CANCEL", "PAYMENT_EXPIRE")
                    and r.code == "OK"
                    and dict(r.data).get("payment") == payment
                    for r in further
                ),
                "the receipt that ended the payment is missing",
            )
    elif accepted and kind.startswith("DVP_"):
        if deal := ledger.need("dvp", data.get("dvp") or body.get("id")):
            ledger.asset(deal["delivery"][2])
            ledger.asset(deal["payment"][2])
    elif accepted and kind.startswith("BID") and "number" in data:
        deal = ledger.need("bid", body.get("auction"), data["number"].zfill(6))
    # Further accounts are allowed, and useful: an account's id need not name its owner.
    owners = {
        k[1]: text(ledger.need(*k), "owner")
        for k in ledger.values
        if len(k) == 2 and k[0] == "account"
    }
    return {
        "accepted": accepted,
        "receipts": to_builtins(receipts),
        "deal": deal,
        "owners": owners,
        "quoted_request": body,
        "tokens": SILENT,
    }


def check_proof(proof: Proof, genesis: Map) -> Map:
    """Follow the validators from the genesis to the last checkpoint, then check the claim."""
    require(proof.chain == sha(tagged("genesis", genesis)), "the proof is of another chain")
    require(proof.segments, "the proof has no segments")
    signers, epoch, height = convert(genesis["validators"], list[Member]), 0, 0
    receipts: list[Receipt] = []
    for segment in proof.segments:
        state = segment.checkpoint.state
        require(state.sequence > height, "the checkpoints do not ascend")
        check_votes(
            segment.checkpoint, proof.chain, epoch, signers, allows_more="quorum" in genesis
        )
        headers = check_headers(segment)
        receipts += [check_evidence(item, headers) for item in segment.receipts]
        signers, epoch, height = state.members, state.epoch, state.sequence
    root, claim = headers[height].state_root, proof.claim
    ledger = Ledger(genesis, {entry.key: check_entry(entry, root) for entry in proof.entries})
    facts = {"chain": proof.chain.hex(), "height": height, "date": text(ledger.need("day"), "date")}
    if claim.receipt is None:
        require(claim.holdings and not receipts, "the claim needs holdings and no evidence")
        facts |= holdings_facts(claim, ledger)
        tokens = sorted({asset for _, asset in claim.holdings} - set(genesis["currencies"]))
        facts["tokens"] = {
            token: token_facts(token, ledger) if proof.version >= 2 else SILENT for token in tokens
        }
    else:
        require(not claim.holdings and claim.asset is None, "the claim is of two kinds")
        require(
            receipts and receipt_digest(receipts[0]) == claim.receipt,
            "the claim is not of the first receipt",
        )
        request = next(item.request for segment in proof.segments for item in segment.receipts)
        facts |= transaction_facts(receipts, request, ledger)
    require(not ledger.unused, "the proof has entries that its claim does not need")
    return facts


def verify(proof_path: str | Path, genesis_path: str | Path) -> Map:
    """Return the proven facts, or raise ValueError if a file is unreadable or invalid."""
    try:
        with Path(proof_path).open("rb") as file:
            content = file.read(MAX_BYTES + 1)
        require(len(content) <= MAX_BYTES, "the proof is larger than 64 MiB")
        # Decoding the text first also finds bad UTF-8 in the fields that msgspec skips.
        return check_proof(parse(content.decode(), type=Proof), load_genesis(genesis_path))
    except InvalidSignature as error:
        raise ValueError("a vote's signature is wrong") from error
    except (
        OSError,
        MsgspecError,
        LookupError,
        TypeError,
        AttributeError,
        OverflowError,
        RecursionError,
    ) as error:
        raise ValueError(f"unreadable input: {error}") from error


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit("Usage: verify_proof.py PROOF GENESIS")
    try:
        # JSON quotes and escapes all text, so a sender's words cannot pass for the verifier's.
        print(json.dumps(to_builtins(verify(sys.argv[1], sys.argv[2])), indent=2))  # noqa: T201
    except (ValueError, TypeError, RecursionError, OSError) as problem:
        sys.exit(f"Not verified: {problem}")
