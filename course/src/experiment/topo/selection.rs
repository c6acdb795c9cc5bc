//! `--sites`: finds the named sites among those of a file, and spreads the nodes over them.

use super::import::host_names;
use anyhow::{Result, bail, ensure};
use simnet::nearest::nearest;
use simnet::topology::Placement;
use simnet::trace::Name;

/// The number of similar names that an unknown one gets.
const MAX_SUGGESTIONS: usize = 3;

/// Returns the index in `labels` of each of the `wanted` sites.
pub fn find(labels: &[String], wanted: &[String]) -> Result<Vec<usize>> {
    let hosts = host_names(labels);
    let mut found = Vec::new();
    for name in wanted {
        let name = name.trim();
        let Some(site) = position(labels, name).or(position(&hosts, name)) else {
            bail!("--sites must name sites of the file, got `{name}`; {}", suggestion(name, &hosts));
        };
        ensure!(!found.contains(&site), "--sites names `{}` twice; next: remove one of them", labels[site]);
        found.push(site);
    }
    Ok(found)
}

/// Returns the index of `name` in `names`, or else of the only one that differs from it just in case.
pub fn position(names: &[String], name: &str) -> Option<usize> {
    if let Some(index) = names.iter().position(|known| known == name) {
        return Some(index);
    }
    let lowercase = name.to_lowercase();
    let similar: Vec<usize> =
        (0..names.len()).filter(|index| names[*index].to_lowercase() == lowercase).collect();
    match similar[..] {
        [only] => Some(only),
        _ => None,
    }
}

/// Names the `hosts` that are nearest to the unknown `name`, or else those that contain it, or else all of them.
fn suggestion(name: &str, hosts: &[String]) -> String {
    let name = name.to_lowercase();
    let mut candidates: Vec<String> = hosts.iter().map(|host| host.to_lowercase()).collect();
    let mut remaining = hosts.to_vec();
    let mut matches = Vec::new();
    while matches.len() < MAX_SUGGESTIONS
        && let Some(best) = nearest(&name, candidates.iter().map(String::as_str))
        && let Some(index) = candidates.iter().position(|candidate| candidate == best)
    {
        candidates.remove(index);
        matches.push(remaining.remove(index));
    }

    if matches.is_empty() && !name.is_empty() {
        matches.extend(hosts.iter().filter(|host| host.to_lowercase().contains(&name)).cloned());
    }
    if matches.is_empty() {
        format!("its sites are {}", hosts.join(", "))
    } else {
        format!("did you mean `{}`?", matches.join("` or `"))
    }
}

/// Pins each group of nodes to the `hosts` in turn, beginning with the first host.
pub fn spread(hosts: &[Name], groups: &[Vec<Name>]) -> Placement {
    let mut placement = Placement::default();
    for group in groups {
        for (node, host) in group.iter().zip(hosts.iter().cycle()) {
            placement = placement.with_host(host, &[node]);
        }
    }
    placement
}

#[cfg(test)]
mod tests {
    use super::*;

    fn find_among_regions(wanted: &[&str]) -> Result<Vec<usize>> {
        let labels = ["East US", "East US 2", "Paris, France", "Tokyo"].map(String::from);
        find(&labels, &wanted.iter().map(|name| name.to_string()).collect::<Vec<_>>())
    }

    #[test]
    fn site_is_found_by_its_label_or_its_host_name() {
        assert_eq!(
            find_among_regions(&["tokyo", " East US 2", "Paris-France", "east-us"]).unwrap(),
            [3, 1, 2, 0]
        );
    }

    #[test]
    fn wrong_name_gets_a_remedy() {
        for (wanted, error) in [
            (["east-us-3", "Tokyo"], "got `east-us-3`; did you mean `East-US-2` or `East-US`?"),
            (["Tokyo", "Sydney"], "its sites are East-US, East-US-2, Paris-France, Tokyo"),
            (["Tokyo", "Paris"], "did you mean `Paris-France`?"),
            (["Tokyo", ""], "got ``"),
            (["East US", "East-US"], "names `East US` twice"),
        ] {
            let message = find_among_regions(&wanted).unwrap_err().to_string();

            assert!(message.contains(error), "{message}");
        }
    }
}
