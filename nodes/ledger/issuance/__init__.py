"""Defining series, auctioning them and minting commodity tokens."""
