//! A server over several lives: its clock may be corrected in between.

use crate::service::create;
use crate::service::life::Life;
use coordination::request::Kind;
use coordination::server::Settings;
use simnet::storage::Contents;

/// The time of day at the beginning, and an hour.
const TODAY_US: u64 = 1_800_000_000_000_000;
const HOUR_US: u64 = 3_600_000_000;

#[test]
fn times_go_on_whatever_clock_the_next_life_has() {
    for restart_us in [TODAY_US - HOUR_US, TODAY_US + 1, TODAY_US + HOUR_US] {
        let mut first = Life::begin(&Settings::default(), Contents::default(), TODAY_US);
        first.open(10_000);
        first.write(create("/mine", Kind::Ephemeral, false));
        first.write(create("/later", Kind::Ttl(100_000), false));
        let mut second = Life::begin(&Settings::default(), first.contents, restart_us);
        let session_ms = second.until(|tree| tree.sessions().is_empty());
        assert!((10_000..=11_000).contains(&session_ms), "the session ended after {session_ms} ms");
        assert!(second.tree().nodes().get("/mine").is_none());
        // The server looks for such nodes once a minute.
        let node_ms = session_ms + second.until(|tree| tree.nodes().get("/later").is_none());
        assert!((100_000..=161_000).contains(&node_ms), "the node ended after {node_ms} ms");
    }
}
