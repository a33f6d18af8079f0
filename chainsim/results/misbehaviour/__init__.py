"""Measures what Byzantine validators did, and keeps the proofs of it."""
