"""Predicts how long a run takes in real time, and ends one that makes no progress."""
