"""The places of a scenario's nodes and parties: cities, entry nodes and standby sites."""
