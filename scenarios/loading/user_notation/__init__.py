"""Rewrites amounts, dates and times from the notation of users to plain values, and back."""
