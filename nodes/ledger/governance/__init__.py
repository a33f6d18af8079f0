"""Changes of the validator set, and evidence against validators."""
