"""The JSON Schema of scenario files, built once."""

from typing import Any

from scenarios.json_schema import json_schema

SCHEMA = json_schema()
DEFS: dict[str, Any] = SCHEMA["$defs"]
