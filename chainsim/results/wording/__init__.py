"""The wording that is stored with a run, or that a layer below ``report`` needs."""
