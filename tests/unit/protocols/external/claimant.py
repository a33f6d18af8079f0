"""An external protocol that makes the claims that a test gives it, and its scenario."""

# At 100 ms each node writes a promise. It claims that promise in the answer to the given event.
CHILD = """
import json, sys
when, extra = sys.argv[1], json.loads(sys.argv[2])
for event in map(json.loads, sys.stdin):
    claim = lambda value, rule: {"type": "claim", "key": "promised", "value": value, "rule": rule}
    answer = []
    if event["type"] == "hello":
        answer = dict(version=1, fault_model="crash", links="datagram")
    elif event["type"] == "boot":
        answer = [{"type": "timer", "name": "promise", "after_us": 100_000}]
        answer += [claim(len(event["disk"]), "at-least")] if when else []
    elif event["type"] == "timer":
        answer = [{"type": "write", "data": 1}, {"type": "sync"}]
    if event["type"] == when:
        answer += [claim(1, "grows") | extra]
    print(json.dumps(answer), flush=True)
"""
SCENARIO = """
schema = 6
name = "claims"
duration = "400ms"
ends_with_work = true
calendar.day = "20s"
validators = 3
disk = { fsync = "50ms" }
faults = [{ kind = "crash", node = "v0", at = "120ms", for = "10ms" }]
"""
