//! Keys of an experiment that have no effect in a world.

use super::sweep::{TRANSPORT, WORLD};
use crate::show;

/// Why a key has no effect in this world. `has_links` says whether the experiment has a network, and `transport` carries its messages.
fn why(key: &str, world: &str, has_links: bool, transport: &str) -> Option<&'static str> {
    let table = key.split(['.', '[']).next().unwrap_or_default();
    let is_real = world != "sim";
    match (table, key) {
        (TRANSPORT | WORLD, _) => None,
        ("topology" | "placement", _) if ["local", "docker"].contains(&world) => Some("it has no links"),
        ("sync", _) if is_real => Some("its disks take the time that they take"),
        ("weather", "weather.delay" | "weather.fifo") if is_real => Some("its network has delays of its own"),
        ("weather", _) if is_real && !["udp", "datagram"].contains(&transport) => {
            Some("its transport mends what is lost and doubled")
        }
        (_, "weather.delay") if has_links => Some("topology.delay takes its place"),
        _ => None,
    }
}

/// A line for each reason: `left out in the world local: topology.loss, since it has no links`.
pub fn without<'a>(keys: impl Iterator<Item = &'a str>, world: &str, transport: &str) -> Vec<String> {
    let keys: Vec<&str> = keys.collect();
    let has_links = keys.iter().any(|key| key.starts_with("topology") || key.starts_with("placement"));
    let reasons =
        show::grouped(keys.into_iter().filter_map(|key| Some((why(key, world, has_links, transport)?, key))));
    let line = |(why, keys): (&str, Vec<&str>)| {
        format!("left out in the world {world}: {}, since {why}", keys.join(", "))
    };
    reasons.into_iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_without_effect_are_named_with_the_reason() {
        let keys = ["topology.loss", "roles.members", "sync", "placement.per_host"];
        assert_eq!(
            without(keys.into_iter(), "local", "tcp"),
            [
                "left out in the world local: topology.loss, placement.per_host, since it has no links",
                "left out in the world local: sync, since its disks take the time that they take"
            ]
        );
        assert_eq!(without(keys.into_iter(), "sim", "tcp"), [""; 0]);
        assert_eq!(without(["weather.loss"].into_iter(), "mininet", "datagram"), [""; 0]);
    }
}
