"""Which keys a validator's process holds: the one in force and all that came after it."""

from chainsim.simulation.devices.key_ring import KeyRing
from consensus.crypto import FastScheme

SCHEME = FastScheme()
KEYS = [SCHEME.signer(bytes([number]) * 32) for number in range(4)]
PUBLIC = [signer.public_key for signer in KEYS]


def _held(ring: KeyRing) -> list[bytes]:
    return [signer.public_key for signer in ring.held]


def test_rule_27_old_and_new_keys_are_both_kept_until_the_new_one_takes_effect() -> None:
    ring = KeyRing(KEYS.__getitem__)
    assert _held(ring) == PUBLIC[:1]
    ring.rotate(PUBLIC[0])
    assert _held(ring) == PUBLIC[:2]
    ring.rotate(PUBLIC[1])
    assert _held(ring) == PUBLIC[1:3], "the one before is erased"


def test_rule_27_key_in_force_is_kept_after_refused_rotations() -> None:
    ring = KeyRing(KEYS.__getitem__)
    for _ in range(3):
        ring.rotate(PUBLIC[0])
    assert _held(ring) == PUBLIC
    assert ring.newest.public_key == PUBLIC[3]
    ring.rotate(None)
    assert ring.signer.public_key == PUBLIC[0], "nobody said which is in force"


def test_rule_27_key_is_kept_when_a_later_rotation_overtakes_it() -> None:
    ring = KeyRing(KEYS.__getitem__)
    for in_force in (0, 0, 2):
        ring.rotate(PUBLIC[in_force])
    assert _held(ring) == PUBLIC[1:]


def test_rule_25_key_survives_disk_loss_only_if_it_was_not_yet_stored_on_the_disk() -> None:
    ring = KeyRing(KEYS.__getitem__)
    assert not ring.has_unstored_key
    ring.rotate(PUBLIC[0])
    assert ring.has_unstored_key
    assert _held(ring) == PUBLIC[:2]
    ring.disk_lost()
    assert _held(ring) == PUBLIC[1:2]
    ring.stored()
    assert not ring.has_unstored_key
