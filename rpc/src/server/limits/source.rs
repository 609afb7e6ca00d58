//! Who calls, as limits see it.

use std::net::{IpAddr, Ipv6Addr};

/// What counts as one caller: an IPv4 address, or the 64-bit network that one IPv6 user commonly holds.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Source {
    address: IpAddr,
    is_local: bool,
}

impl Source {
    /// Callers that there is no room to tell apart.
    pub(crate) const OTHERS: Source = Source { address: IpAddr::V6(Ipv6Addr::UNSPECIFIED), is_local: false };

    /// Who calls from `address`.
    pub(crate) fn of(address: IpAddr) -> Source {
        let address = match address.to_canonical() {
            IpAddr::V6(address) if !address.is_loopback() => {
                let network = u128::from(address) & !u128::from(u64::MAX);
                IpAddr::V6(Ipv6Addr::from(network))
            }
            address => address,
        };
        Source { address, is_local: address.is_loopback() }
    }

    /// A client behind a proxy. It is never local: a loopback address may be that of another machine or of a tunnel.
    pub(crate) fn forwarded(address: IpAddr) -> Source {
        Source { is_local: false, ..Source::of(address) }
    }

    /// The address, or the first address of the IPv6 network.
    pub(crate) fn address(self) -> IpAddr {
        self.address
    }

    /// Whether it is this machine.
    pub(crate) fn is_local(self) -> bool {
        self.is_local
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn source(text: &str) -> Source {
        Source::of(text.parse().unwrap())
    }

    #[test]
    fn one_ipv6_network_is_one_caller_and_so_is_an_address_in_either_form() {
        assert_eq!(source("2001:db8::1"), source("2001:db8::2"));
        assert_ne!(source("2001:db8::1"), source("2001:db8:0:1::1"));
        assert_eq!(source("::ffff:10.0.0.1"), source("10.0.0.1"));
        assert_ne!(source("10.0.0.1"), source("10.0.0.2"));
    }

    #[test]
    fn only_loopback_is_this_machine() {
        for local in ["127.0.0.1", "127.9.9.9", "::1", "::ffff:127.0.0.1"] {
            assert!(source(local).is_local(), "{local}");
        }
        assert!(!source("10.0.0.1").is_local() && !Source::OTHERS.is_local());
    }
}
