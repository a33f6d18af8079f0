"""Watches a user's own protocol, behaviours and checks during a run, and locates their errors."""
