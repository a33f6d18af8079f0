"""The state: its kinds of entries, and the indexes that are derived from them."""
