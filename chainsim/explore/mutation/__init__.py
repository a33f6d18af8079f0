"""Mutation testing: measures how quickly exploring finds known bugs."""
