"""Node names in messages."""

from chainsim.support.text.names import node_display_name


def test_client_of_a_validator_is_named_by_its_party_and_other_nodes_by_their_id() -> None:
    assert node_display_name("bsp.desk") == "bsp's client"
    assert [node_display_name(it) for it in ("bsp", "help-desk", "")] == ["bsp", "help-desk", ""]
