"""The means of forging messages, which behaviours and runs of a protocol alone share."""
