//! Adapts a lab's default experiment to a network that the user has chosen.
//!
//! That file was written for a network of its own. Its loss would add to that of the user's links, and its timers would
//! prevent the [timeout factor](simnet::lab::experiment::timeouts) that those links need.

use serde_json::{Map, Value};
use simnet::delay::parse_us;
use simnet::lab::experiment::timeouts::{TIMEOUT_FACTOR, default_limit};

/// Removes the file's own network, and the keys that describe it.
pub fn remove_network(experiment: &mut Map<String, Value>) {
    experiment.retain(|key, _| !["network", "weather", "title", TIMEOUT_FACTOR].contains(&key.as_str()));
}

/// If `factor` exceeds 1, removes the `timers`, such as `roles.election`, and a `limit` below that factor's default.
pub fn remove_timers(experiment: &mut Map<String, Value>, timers: &[String], factor: u32) {
    if factor == 1 {
        return;
    }
    for timer in timers {
        remove(experiment, timer);
    }

    let limit = experiment.get("limit").and_then(Value::as_str).unwrap_or_default();
    if parse_us(limit).is_ok_and(|limit_us| limit_us < default_limit(factor).0) {
        experiment.shift_remove("limit");
    }
}

/// Removes the key at `path`, such as `roles.raft.election`.
fn remove(table: &mut Map<String, Value>, path: &str) {
    let Some((first, rest)) = path.split_once('.') else {
        table.shift_remove(path);
        return;
    };
    if let Some(Value::Object(inner)) = table.get_mut(first) {
        remove(inner, rest);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn timers_and_a_shorter_limit_give_way_to_the_factor() {
        let file = json!({"limit": "30s", "roles": {"clients": 2, "raft": {"election": "1s"}}});
        let without_timer = json!({"clients": 2, "raft": {}});

        for (factor, expected) in [
            (1, file.clone()),
            (2, json!({"limit": "30s", "roles": without_timer})),
            (4, json!({"roles": without_timer})),
        ] {
            let mut experiment = file.as_object().unwrap().clone();
            remove_timers(&mut experiment, &["roles.raft.election".to_owned()], factor);
            assert_eq!(Value::from(experiment), expected, "factor {factor}");
        }
    }
}
