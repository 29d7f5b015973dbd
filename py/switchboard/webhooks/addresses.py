"""Which addresses a notify hook may call. Without this check, a hook could reach the server's own network."""

from ipaddress import IPv6Address, ip_address, ip_network

from switchboard.config import Networks

PUBLIC_PORTS = (443, 8443)
# is_global alone is not enough: it accepts multicast, and IPv6 addresses that lead to a private IPv4 address.
UNICAST_IPV6 = ip_network("2000::/3")
NOT_PUBLIC = [
    ip_network("168.63.129.16"),  # the host of an Azure virtual machine
    ip_network("192.0.0.0/24"),  # protocol assignments
    ip_network("192.88.99.0/24"),  # 6to4 relays
    ip_network("224.0.0.0/4"),  # multicast
    ip_network("2001::/23"),  # protocol assignments, including Teredo
    ip_network("2002::/16"),  # 6to4
]


def is_allowed(scheme: str, resolved_address: str, port: int, allowed_networks: Networks) -> bool:
    address = ip_address(resolved_address)
    if isinstance(address, IPv6Address) and address.ipv4_mapped:
        address = address.ipv4_mapped
    if any(address in network for network in allowed_networks):
        return True
    if any(address in network for network in NOT_PUBLIC) or (address.version == 6 and address not in UNICAST_IPV6):
        return False
    return address.is_global and scheme == "https" and port in PUBLIC_PORTS
