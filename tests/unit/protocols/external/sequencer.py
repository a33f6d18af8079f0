"""An external protocol for tests: the first peer orders all tokens. Its argument selects a bug."""

import json
import os
import signal
import subprocess
import sys
from typing import Any

BUG = sys.argv[1] if len(sys.argv) > 1 else ""
Json = dict[str, Any]
DEBUGGING = {
    "note": {"type": "note", "text": "submitted"},
    "random-note": {"type": "note", "text": str(os.getpid())},
    "random-effect": {"type": "cancel", "name": str(os.getpid())},
}
"""Further arguments, and the effect that each adds to the answers to ``submit``."""
nodes: dict[int, Json] = {}


def publish(node: Json, to: str, first: int) -> list[Json]:
    if BUG == "snapshot" and to == node["peers"][-1]:
        return [{"type": "send", "to": to, "data": {"snapshot": node["decided"]}}]
    entries = enumerate(node["log"][first - 1 : node["durable"]], first)
    return [{"type": "send", "to": to, "data": {"index": n, "token": t}} for n, t in entries]


def submit(node: Json, token: str) -> list[Json]:
    if BUG == "drop" and not node.setdefault("dropped", False):
        node["dropped"] = True
        return []
    tokens = {"twice": [token, None, token], "invent": [token, "invented"]}.get(BUG, [token])
    node["log"] += [None] if BUG == "no-ops" else tokens
    writes = [{"type": "write", "data": each} for each in tokens]
    if BUG == "no-sync":
        return writes + synced(node, len(node["log"]))
    return [*writes, {"type": "sync", "id": len(node["log"])}]


def synced(node: Json, length: int) -> list[Json]:
    first, node["durable"] = node["durable"] + 1, length
    return [send for peer in node["peers"] for send in publish(node, peer, first)]


def receive(node: Json, sender: str, data: Json) -> list[Json]:
    if "wanted" in data:
        return publish(node, sender, data["wanted"])
    if "snapshot" in data:
        return [{"type": "snapshot", "index": data["snapshot"]}]
    if data["index"] != node["decided"] + 1:
        return []
    node["decided"] += 1
    if BUG == "digests":  # the first peer gives none, and the last one another than the rest
        digests = {node["peers"][0]: None, node["peers"][-1]: "odd\x1b"}
        return [
            {"type": "decide", "index": data["index"], "digest": digests.get(node["id"], "even")}
        ]
    if BUG == "skip" and node["id"] == node["peers"][1] and data["index"] == 6:
        sys.stderr.write("x" * 2_000_000 + "\n\x1b[2Jskipping\n")
        return [{"type": "decide", "index": 6}]
    return [{"type": "decide", **data}]


def misbehave() -> list[Json]:
    print("about to misbehave", file=sys.stderr, flush=True)
    if BUG == "hang":
        signal.pause()
    if BUG == "exit":
        sys.exit(3)
    if BUG in ("text", "long"):
        print("hello" if BUG == "text" else "x" * 9_000_000, flush=True)
        signal.pause()
    effects: dict[str, Json] = {
        "unknown": {"type": "shout"},
        "panic": {"type": "panic", "text": "log is corrupt"},
        "gap": {"type": "decide", "index": 5},
        "stranger": {"type": "send", "to": "nobody", "data": 1},
        "pid": {"type": "cancel", "name": str(os.getpid())},
    }
    return [effects[BUG]] if BUG in effects else []


def answer(event: Json) -> Any:
    kind, node = event["type"], nodes.get(event.get("instance", 0), {})
    if kind == "hello":
        model = "byzantine" if BUG == "byzantine" else "crash"
        features = ["leader", "reset"]
        links = "ordered" if BUG == "ordered" else "datagram"
        return {"version": 1, "fault_model": model, "links": links, "features": features}
    if kind == "boot":
        nodes[event["instance"]] = node = event
        node.update(log=event["disk"], durable=len(event["disk"]), decided=0)
        leader = {"type": "leader", "term": 1, "id": node["peers"][0]}
        if BUG == "no-ops":  # the election follows the first request
            return [{"type": "timer", "name": "poll", "after_us": 200_000}]
        return [leader, {"type": "timer", "name": "poll", "after_us": 0}]
    if kind == "timer" and BUG != "no-poll":
        poll = {"type": "timer", "name": "poll", "after_us": 0 if BUG == "spin" else 200_000}
        ask = {"type": "send", "to": node["peers"][0], "data": {"wanted": node["decided"] + 1}}
        if BUG == "no-ops":
            return [{"type": "leader", "term": 1, "id": node["peers"][0]}, ask, poll]
        return [poll] if BUG == "spin" else [ask, poll]
    if kind == "submit" and node["id"] == node["peers"][0]:
        return misbehave() + submit(node, event["token"])
    if kind == "synced":
        return synced(node, event["id"])
    return receive(node, event["from"], event["data"]) if kind == "receive" else []


if __name__ == "__main__":
    if BUG == "linger":
        # The test sees the end of this FIFO once both processes are gone.
        fifo = os.open(sys.argv[2], os.O_WRONLY)
        subprocess.Popen(["sleep", "60"], pass_fds=[fifo])
    for line in sys.stdin:
        effects = answer(json.loads(line))
        for effect in effects if "kinds" in sys.argv and isinstance(effects, list) else ():
            if effect["type"] == "send":
                effect["kind"] = "request" if "wanted" in effect["data"] else "order"
        if '"submit"' in line:
            effects += [DEBUGGING[it] for it in sys.argv[2:] if it in DEBUGGING]
        print(json.dumps(effects), flush=True)
    if BUG == "linger":
        signal.pause()
