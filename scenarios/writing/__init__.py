"""Writes a scenario as TOML, and its schema as JSON Schema."""
