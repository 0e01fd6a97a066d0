//! The network of one pod: a namespace that a pair of virtual wires connects with the others.

use std::net::Ipv4Addr;

use super::namespace::{HOST, run};

const PLUG: &str = "
ip netns add \"$1\"
ip link add \"$1\" type veth peer name eth0 netns \"$1\"
ip link set \"$1\" master pods up
ip -n \"$1\" link set lo up
ip -n \"$1\" addr add \"$2/16\" dev eth0
ip -n \"$1\" link set eth0 up
";

/// The wire goes first, so that nobody hears how the connections of a lost machine end.
const CUT: &str = "ip link set \"$1\" down";

/// The namespace itself lasts until no process is in it. The wire must not, because the next play has wires of the same names.
const UNPLUG: &str = "
ip link del \"$1\"
ip netns del \"$1\"
";

pub struct PodNetwork {
    name: String,
}

impl PodNetwork {
    /// Makes the network of the pod that is the `number`th to start. No two pods of a play have the same address.
    pub fn plug(number: u16) -> Result<(PodNetwork, Ipv4Addr), String> {
        let [high, low] = (u32::from(HOST) + u32::from(number)).to_be_bytes()[2..] else { return Err("no address".to_owned()) };
        let address = Ipv4Addr::new(HOST.octets()[0], HOST.octets()[1], high, low);
        let network = PodNetwork { name: format!("pod{number}") };
        run(PLUG, &[&network.name, &address.to_string()])?;
        Ok((network, address))
    }

    /// Where `nsenter` finds it.
    pub fn path(&self) -> String {
        format!("/run/netns/{}", self.name)
    }

    /// Cuts the wire, as when the machine has lost its power.
    pub fn cut(&self) -> Result<(), String> {
        run(CUT, &[&self.name]).map(drop)
    }
}

impl Drop for PodNetwork {
    fn drop(&mut self) {
        if let Err(error) = run(UNPLUG, &[&self.name]) {
            eprintln!("the network of {} stays: {error}", self.name);
        }
    }
}
