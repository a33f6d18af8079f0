"""Business days, coupons and redemption."""
