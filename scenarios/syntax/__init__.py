"""Converts between TOML text, JSON Schema and the structs of a scenario."""
