"""Compares designs of a network: who holds the seats, where, and with which standby sites."""
