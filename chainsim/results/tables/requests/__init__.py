"""The table of requests: each transaction's wait, and what held it back or made it fail."""
