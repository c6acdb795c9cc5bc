//! A work queue that gives each item to exactly one consumer, and loses no item when a consumer crashes.

use crate::error::Error;
use crate::path;
use crate::recipes::lock::in_order;
use crate::request::{Kind, Operation};
use crate::zk::{Step, Stop, Zk, creation};

/// An item that a consumer has claimed. It belongs to that consumer until it calls [`done`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Item {
    /// The name that the item had in the queue, such as `item-0000000003`.
    pub name: String,
    /// The data that the producer passed to [`offer`].
    pub data: Vec<u8>,
    /// The full path of the claim, the znode that records which consumer owns the item.
    claim: String,
}

/// Appends an item to the queue at `root`, which must exist. Delivery is at least once: if a reply is lost,
/// the retry may add the item a second time.
///
/// # Errors
/// Passes on any error from `zk` except `ConnectionLoss`, after which it retries.
pub fn offer(zk: &mut dyn Zk, root: &str, data: &[u8]) -> Step<()> {
    loop {
        match zk.create(&path::join(root, "item-"), data, Kind::Persistent, true) {
            Ok(_) => return Ok(()),
            Err(Stop::Error(Error::ConnectionLoss)) => {}
            Err(stop) => return Err(stop),
        }
    }
}

/// Claims the oldest item in the queue at `root` for the consumer `me`. Waits if the queue is empty.
///
/// Items are the children of `root` whose names start with `item-`. Claiming an item atomically deletes it
/// and creates the persistent child `taken-{me}-{item name}` with the same data. If `me` already has a claim,
/// because it crashed or lost a reply, that item is returned instead of a new one. An item's data may be
/// empty. `me` may contain hyphens, but no name is another consumer's followed by a hyphen and more, as with `a` and `a-b`.
///
/// # Errors
/// Passes on any error from `zk`, except for `ConnectionLoss` and the `NoNode` that means that another
/// consumer claimed an item first.
pub fn take(zk: &mut dyn Zk, root: &str, me: &str) -> Step<Item> {
    let claim_prefix = format!("taken-{me}-");
    // solution: begin — Part E: claim an item from a queue
    loop {
        let names = zk.children_and_watch(root)?;
        if let Some(claim) = names.iter().find(|name| name.starts_with(&claim_prefix)) {
            let name = claim[claim_prefix.len()..].to_string();
            let claim = path::join(root, claim);
            let (data, _) = zk.get(&claim)?;
            return Ok(Item { name, data, claim });
        }

        let items = in_order(names.into_iter().filter(|name| name.starts_with("item-")).collect());
        let mut may_have_claimed = false;
        for name in items {
            let item = path::join(root, &name);
            let data = match zk.get(&item) {
                Ok((data, _)) => data,
                Err(Stop::Error(Error::NoNode)) => continue,
                Err(stop) => return Err(stop),
            };
            // Delete and claim in one transaction, so that a crash in between cannot lose the item.
            let claim = path::join(root, &format!("{claim_prefix}{name}"));
            let delete = Operation::Delete { path: item, version: -1 };
            match zk.multi(vec![delete, creation(&claim, &data, Kind::Persistent, false)]) {
                // If the reply was lost, the transaction may still have been applied. Either way, the next
                // iteration checks whether this consumer's `taken-…` znode exists.
                Ok(_) | Err(Stop::Error(Error::ConnectionLoss)) => {
                    may_have_claimed = true;
                    break;
                }
                Err(Stop::Error(Error::NoNode)) => {}
                Err(stop) => return Err(stop),
            }
        }
        if !may_have_claimed {
            zk.wait_for(root)?;
        }
    }
    // solution: end
}

/// Marks the item as processed by deleting its claim, the znode that records which consumer owns it.
///
/// # Errors
/// Passes on any error from `zk` except `ConnectionLoss`, after which it retries.
pub fn done(zk: &mut dyn Zk, item: &Item) -> Step<()> {
    zk.delete(&item.claim)
}
