"""Lets several institutions sign one transaction without sharing their private keys.

The sender writes the transaction to a *request file*, and each co-signer adds a signature to it.
"""
