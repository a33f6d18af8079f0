"""The rules of the payment queue and of netting, as functions that need no state."""
