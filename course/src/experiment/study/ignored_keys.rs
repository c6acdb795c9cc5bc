//! Warns about experiment keys that have no effect in the selected world, such as the simulated fsync latency
//! in a run with real disks.

use super::sweep::{TRANSPORT, WORLD};
use crate::show;

/// Returns the reason why `key` has no effect in `world`, or `None` if it has one. `has_links` is whether the
/// experiment defines a topology.
fn reason_ignored(key: &str, world: &str, has_links: bool, transport: &str) -> Option<&'static str> {
    let table = key.split(['.', '[']).next().unwrap_or_default();
    let is_real = world != "sim";
    match (table, key) {
        (TRANSPORT | WORLD, _) => None,
        ("topology" | "placement", _) if ["local", "docker"].contains(&world) => {
            Some("it has no configurable links")
        }
        ("sync", _) if is_real => Some("it uses real disks"),
        ("network", "network.delay" | "network.fifo") if is_real => Some("it uses a real network"),
        ("network", _) if is_real && !["udp", "datagram"].contains(&transport) => {
            Some("its transport hides loss and duplication")
        }
        (_, "network.delay") if has_links => Some("topology.delay overrides it"),
        _ => None,
    }
}

/// Returns one warning per reason, such as `ignored in world local: sync, because it uses real disks`.
pub fn warnings<'a>(keys: impl Iterator<Item = &'a str>, world: &str, transport: &str) -> Vec<String> {
    // `[weather]` is an alias of `[network]`.
    let keys: Vec<String> = keys
        .map(|key| match key.strip_prefix("weather.") {
            Some(rest) => format!("network.{rest}"),
            None => key.to_owned(),
        })
        .collect();
    let has_links = keys.iter().any(|key| key.starts_with("topology") || key.starts_with("placement"));

    let mut ignored = Vec::new();
    for key in &keys {
        if let Some(reason) = reason_ignored(key, world, has_links, transport) {
            ignored.push((reason, key.as_str()));
        }
    }
    show::grouped(ignored.into_iter())
        .into_iter()
        .map(|(reason, keys)| format!("ignored in world {world}: {}, because {reason}", keys.join(", ")))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_without_effect_are_named_with_the_reason() {
        let keys = ["topology.loss", "roles.members", "sync", "placement.per_host"];
        assert_eq!(
            warnings(keys.into_iter(), "local", "tcp"),
            [
                "ignored in world local: topology.loss, placement.per_host, because it has no configurable links",
                "ignored in world local: sync, because it uses real disks"
            ]
        );
        assert_eq!(warnings(keys.into_iter(), "sim", "tcp"), [""; 0]);
        assert_eq!(warnings(["weather.loss"].into_iter(), "mininet", "datagram"), [""; 0]);
        for key in ["network.loss", "weather.loss"] {
            assert_eq!(
                warnings([key].into_iter(), "local", "tcp"),
                ["ignored in world local: network.loss, because its transport hides loss and duplication"]
            );
        }
    }
}
