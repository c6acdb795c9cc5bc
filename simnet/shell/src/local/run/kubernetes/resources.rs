//! The value of `--resources`: the requests and limits of a pod's container.

use serde_json::{Value, json};
use std::fmt;
use std::str::FromStr;

const RESOURCES: [&str; 3] = ["cpu", "memory", "ephemeral-storage"];
/// The suffixes of a quantity, each with its factor in thousandths.
const SUFFIXES: [(&str, u128); 10] = [
    ("m", 1),
    ("", 1_000),
    ("k", 1_000_u128.pow(2)),
    ("M", 1_000_u128.pow(3)),
    ("G", 1_000_u128.pow(4)),
    ("T", 1_000_u128.pow(5)),
    ("Ki", 1_000 << 10),
    ("Mi", 1_000 << 20),
    ("Gi", 1_000 << 30),
    ("Ti", 1_000 << 40),
];

/// Requests and limits under the names that a quota uses, as in `requests.cpu=100m,limits.memory=128Mi`.
#[derive(Clone, Debug, Default)]
pub struct Resources(Vec<Setting>);

#[derive(Clone, Debug)]
struct Setting {
    /// `requests` or `limits`.
    table: String,
    resource: String,
    quantity: String,
}

impl Resources {
    /// Returns the `resources` of a container: `defaults`, overridden by these settings. Kubernetes refuses a request
    /// above its limit, so a default that contradicts a setting takes that setting's value.
    pub fn apply_to(&self, defaults: Value) -> Value {
        let mut all = self.override_in(defaults);
        for Setting { resource, quantity, .. } in &self.0 {
            if exceeds_limit(&all, resource) {
                all["requests"][resource] = json!(quantity);
                all["limits"][resource] = json!(quantity);
            }
        }
        all
    }

    /// Returns the CPU request in the `resources` of a container, in thousandths of a CPU.
    pub fn requested_millicpus(resources: &Value) -> u64 {
        let request = resources["requests"]["cpu"].as_str().and_then(thousandths);
        request.unwrap_or(0).try_into().unwrap_or(u64::MAX)
    }

    fn override_in(&self, mut all: Value) -> Value {
        for Setting { table, resource, quantity } in &self.0 {
            all[table][resource] = json!(quantity);
        }
        all
    }
}

fn exceeds_limit(all: &Value, resource: &str) -> bool {
    match ["requests", "limits"].map(|table| all[table][resource].as_str().and_then(thousandths)) {
        [Some(request), Some(limit)] => request > limit,
        _ => false,
    }
}

/// Parses a quantity such as `0.5`, `100m` or `128Mi`.
fn thousandths(quantity: &str) -> Option<u128> {
    let number = quantity.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let (_, factor) = SUFFIXES.iter().find(|(suffix, _)| **suffix == quantity[number.len()..])?;
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let digits: u128 = format!("{whole}{fraction}").parse().ok()?;
    let divisor = 10_u128.checked_pow(fraction.len().try_into().ok()?)?;
    Some(digits.checked_mul(*factor)?.div_ceil(divisor))
}

impl FromStr for Setting {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (key, quantity) = text.split_once('=').unwrap_or((text, ""));
        let (table, resource) = key.split_once('.').unwrap_or_default();
        if !["requests", "limits"].contains(&table) || !RESOURCES.contains(&resource) {
            return Err(format!(
                "a key must be `requests.` or `limits.` followed by one of {}, as in requests.cpu=100m, got `{key}`",
                RESOURCES.join(", ")
            ));
        }

        // As an amount of memory, `128m` would be a fraction of a byte.
        let (example, wrong_suffix) =
            if resource == "cpu" { ("100m or 0.5", 'i') } else { ("128Mi or 1Gi", 'm') };
        if thousandths(quantity).is_none() || quantity.ends_with(wrong_suffix) {
            return Err(format!("{key} must be a quantity such as {example}, got `{quantity}`"));
        }
        Ok(Setting { table: table.into(), resource: resource.into(), quantity: quantity.into() })
    }
}

impl FromStr for Resources {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut resources = Resources::default();
        for entry in text.split(',') {
            let setting: Setting = entry.trim().parse()?;
            if resources
                .0
                .iter()
                .any(|other| other.table == setting.table && other.resource == setting.resource)
            {
                return Err(format!("{}.{} is given twice", setting.table, setting.resource));
            }
            resources.0.push(setting);
        }

        let given = resources.override_in(json!({}));
        match RESOURCES.iter().find(|resource| exceeds_limit(&given, resource)) {
            Some(resource) => Err(format!("requests.{resource} must not exceed limits.{resource}")),
            None => Ok(resources),
        }
    }
}

impl fmt::Display for Resources {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let entries = self
            .0
            .iter()
            .map(|Setting { table, resource, quantity }| format!("{table}.{resource}={quantity}"));
        f.write_str(&entries.collect::<Vec<_>>().join(","))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defaults_yield_to_settings() {
        let defaults = json!({"requests": {"cpu": "25m", "memory": "32Mi"}, "limits": {"memory": "256Mi"}});
        let resources: Resources = "limits.cpu=0.02, requests.memory=1Gi".parse().unwrap();

        let applied = resources.apply_to(defaults);

        let both = json!({"cpu": "0.02", "memory": "1Gi"});
        assert_eq!(applied, json!({"requests": both, "limits": both}));
        assert_eq!(Resources::requested_millicpus(&applied), 20);
        assert_eq!(resources.to_string(), "limits.cpu=0.02,requests.memory=1Gi");
    }

    #[test]
    fn mistakes_are_refused() {
        for (text, expected) in [
            ("", "a key must be"),
            ("cpu=1", "got `cpu`"),
            ("limits.cpu", "must be a quantity"),
            ("limits.cpu=-1", "got `-1`"),
            ("limits.memory=128m", "such as 128Mi"),
            ("limits.memory=128MB", "such as 128Mi"),
            ("limits.cpu=1,limits.cpu=2", "given twice"),
            ("limits.cpu=900m,requests.cpu=1", "must not exceed limits.cpu"),
        ] {
            let error = text.parse::<Resources>().unwrap_err();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}
