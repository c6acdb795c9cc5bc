//! Finds the breaking changes between two versions of a schema.
//!
//! A change is safe if it is both backward compatible (new readers read old buffers correctly) and forward
//! compatible (old readers read new buffers correctly). The verifier cannot detect most unsafe changes,
//! because the bytes are valid under both schemas.

use super::renames::{renames, with_old_names};
use crate::schema::{Enum, Field, Object, Schema, Type};
use std::collections::BTreeMap;
use std::fmt;

/// One difference between two schemas.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Change {
    /// The qualified name of the item that changed, such as `Evolution.Sample.colour`. It is the name in the
    /// old schema, unless the item is new.
    pub at: String,
    /// What changed about the item.
    pub kind: Kind,
}

/// The ways in which an item of a schema can change.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// The root table or the file identifier changed.
    Root {
        /// The old root table or identifier.
        old: String,
        /// The new root table or identifier.
        new: String,
    },
    /// A table, struct, enum or union was removed, or changed its category, such as from a table to a struct.
    Gone,
    /// A field was removed, so a later version could reuse its id.
    Removed {
        /// The id that is no longer in use.
        id: u16,
    },
    /// A field has a different id.
    Moved {
        /// The id in the old schema.
        old: u16,
        /// The id in the new schema.
        new: u16,
    },
    /// A field has a different type, or an enum has a different underlying type.
    Retyped {
        /// The type in the old schema, such as `int16`.
        old: String,
        /// The type in the new schema.
        new: String,
    },
    /// A field has a different default. Buffers omit defaults, so each reader substitutes its own.
    Redefaulted {
        /// The default in the old schema.
        old: String,
        /// The default in the new schema.
        new: String,
    },
    /// A field gained or lost the `required` attribute, or a required field was added.
    Required {
        /// Whether the field is required in the new schema.
        now: bool,
    },
    /// A field gained or lost the `key` attribute, by which vectors of its table are sorted.
    Keyed {
        /// Whether the field is the key in the new schema.
        now: bool,
    },
    /// The layout of a struct changed. A struct has no vtable, so readers cannot adapt.
    Restructured,
    /// The number of an enum value or union member has a different meaning, or none.
    Renumbered {
        /// The number in the old schema.
        value: i64,
        /// The name that has this number in the new schema, if any.
        new: Option<String>,
    },
    /// A type, field, enum value or union member was renamed. This affects JSON and source code, but not
    /// buffers.
    Renamed {
        /// The name in the new schema.
        new: String,
    },
}

impl Change {
    /// Returns whether the change is breaking: a program with one schema misreads or rejects buffers written
    /// with the other.
    pub fn breaks(&self) -> bool {
        !matches!(self.kind, Kind::Renamed { .. })
    }
}

/// Returns the changes from `old` to `new`, sorted by name. Safe additions are not listed: new tables, and
/// fields, enum values and union members added at the end. Neither is the deprecation of a field, unless
/// it was required or a key.
pub fn changes(old: &Schema, new: &Schema) -> Vec<Change> {
    let renamed = renames(old, new);
    let mut found: Vec<Change> =
        renamed.iter().map(|(before, after)| change(before, Kind::Renamed { new: after.clone() })).collect();
    // Give each renamed type of the new schema its old name, so that it is compared with its old definition.
    let new = &with_old_names(new, &renamed);

    roots(old, new, &mut found);
    for (name, before) in &old.objects {
        match new.objects.get(name) {
            Some(after) if before.is_struct != after.is_struct => found.push(change(name, Kind::Gone)),
            Some(after) if before.is_struct => {
                if let Some(restructured) = structs(name, before, after) {
                    found.push(restructured);
                }
            }
            Some(after) => tables(name, before, after, &mut found),
            None => found.push(change(name, Kind::Gone)),
        }
    }
    for (name, before) in &old.enums {
        match new.enums.get(name) {
            Some(after) => enums(name, before, after, &mut found),
            None => found.push(change(name, Kind::Gone)),
        }
    }
    found.sort();
    found
}

fn change(at: impl fmt::Display, kind: Kind) -> Change {
    Change { at: at.to_string(), kind }
}

fn roots(old: &Schema, new: &Schema, found: &mut Vec<Change>) {
    let none = || "none".to_string();
    let pairs =
        [("the root table", &old.root, &new.root), ("the file identifier", &old.identifier, &new.identifier)];
    for (what, old, new) in pairs {
        if old != new {
            let old = old.clone().unwrap_or_else(none);
            let new = new.clone().unwrap_or_else(none);
            found.push(change(what, Kind::Root { old, new }));
        }
    }
}

/// Maps the name of each field of `object` to its id and definition.
fn by_name(object: &Object) -> BTreeMap<&str, (&u16, &Field)> {
    object.fields.iter().map(|(id, field)| (field.name.as_str(), (id, field))).collect()
}

/// Compares two versions of the struct `name`, and returns a [`Kind::Restructured`] change at `name` if its
/// layout differs.
///
/// The layout is the struct's size and alignment, and the offset and type of each field. A field may be
/// renamed, but a name that both versions have must keep its offset: swapping `x` and `y` is a change even if
/// their types are equal.
fn structs(name: &str, old: &Object, new: &Object) -> Option<Change> {
    let new_by_name = by_name(new);
    // solution: begin — Part E: compare two versions of a struct
    let layout = |object: &Object| -> Vec<(usize, Type)> {
        object.fields.values().map(|field| (field.offset, field.kind.clone())).collect()
    };
    let has_moved = |before: &Field| {
        new_by_name.get(before.name.as_str()).is_some_and(|(_, after)| after.offset != before.offset)
    };
    let same = old.size == new.size
        && old.align == new.align
        && layout(old) == layout(new)
        && !old.fields.values().any(has_moved);
    if same { None } else { Some(change(name, Kind::Restructured)) }
    // solution: end
}

/// Compares two versions of the table `name`, and adds the changes to `found`.
///
/// Each old field, even a deprecated one, is handled by the first of these cases that applies:
///
/// 1. Its name has a different id in `new`: [`Kind::Moved`].
/// 2. `new` has a field with its id: whatever [`fields`] finds.
/// 3. Otherwise: [`Kind::Removed`].
///
/// An added field is a change only if it is required, because old writers never write it. It is reported as
/// [`Kind::Required`] at `{name}.{field name}`.
fn tables(name: &str, old: &Object, new: &Object, found: &mut Vec<Change>) {
    let old_by_name = by_name(old);
    let new_by_name = by_name(new);
    for (id, before) in &old.fields {
        let at = format!("{name}.{}", before.name);
        let moved = new_by_name.get(before.name.as_str()).copied().filter(|(other, _)| *other != id);
        // solution: begin — Part E: check each old field of a table
        match (new.fields.get(id), moved) {
            (_, Some((new, _))) => found.push(change(at, Kind::Moved { old: *id, new: *new })),
            (Some(after), None) => fields(&at, before, after, found),
            (None, None) => found.push(change(at, Kind::Removed { id: *id })),
        }
        // solution: end
    }

    for (id, after) in &new.fields {
        let is_known = old.fields.contains_key(id) || old_by_name.contains_key(after.name.as_str());
        if is_known {
            continue;
        }
        // solution: begin — Part E: check each new field of a table
        if after.required {
            found.push(change(format!("{name}.{}", after.name), Kind::Required { now: true }));
        }
        // solution: end
    }
}

/// Compares two fields that have the same id, and adds the changes to `found`, all at `at`.
///
/// If the types differ, it reports [`Kind::Retyped`] with both types as `Display` prints them, and skips the
/// remaining checks. (That also covers a removed field whose id another field has taken.) Otherwise it
/// reports each of these that applies: [`Kind::Renamed`]; [`Kind::Redefaulted`], if [`default`] differs; and
/// [`Kind::Required`], if the attribute was added or removed.
fn fields(at: &str, old: &Field, new: &Field, found: &mut Vec<Change>) {
    if let Some(retyped) = nested(at, old, new) {
        found.push(retyped);
    }
    if old.key != new.key {
        found.push(change(at, Kind::Keyed { now: new.key }));
    }
    // solution: begin — Part E: compare two fields with the same id
    if old.kind != new.kind {
        found.push(change(at, Kind::Retyped { old: old.kind.to_string(), new: new.kind.to_string() }));
        return;
    }
    if old.name != new.name {
        found.push(change(at, Kind::Renamed { new: new.name.clone() }));
    }
    if default(old) != default(new) {
        found.push(change(at, Kind::Redefaulted { old: default(old), new: default(new) }));
    }
    if old.required != new.required {
        found.push(change(at, Kind::Required { now: new.required }));
    }
    // solution: end
}

/// Reports a `nested_flatbuffer` field whose nested root table changed. The field itself is a byte vector in
/// both versions.
fn nested(at: &str, old: &Field, new: &Field) -> Option<Change> {
    let before = old.nested.as_ref()?;
    let after = new.nested.as_ref()?;
    if before == after {
        return None;
    }
    let old = format!("{} of {before}", old.kind);
    let new = format!("{} of {after}", new.kind);
    Some(change(at, Kind::Retyped { old, new }))
}

/// Returns the value that readers use when `field` is absent, as text: a number, `null` for an optional
/// scalar, or `none` for a non-scalar.
fn default(field: &Field) -> String {
    match &field.kind {
        Type::Scalar(..) if field.optional => "null".to_string(),
        Type::Scalar(scalar, _) if scalar.is_float() => field.default.real.to_string(),
        Type::Scalar(..) => field.default.integer.to_string(),
        _ => "none".to_string(),
    }
}

/// Compares two versions of the enum or union `name`, and adds the changes to `found`.
///
/// Each old value must keep its meaning: its number still exists, its name has not moved to another number,
/// and in a union the number has the same `member` type. A value that fails this is [`Kind::Renumbered`]. A
/// value that keeps its meaning under a different name is [`Kind::Renamed`].
fn enums(name: &str, old: &Enum, new: &Enum, found: &mut Vec<Change>) {
    if old.is_union != new.is_union {
        found.push(change(name, Kind::Gone));
        return;
    }
    if old.underlying != new.underlying {
        let retyped = Kind::Retyped { old: old.underlying.to_string(), new: new.underlying.to_string() };
        found.push(change(name, retyped));
    }

    let numbers: BTreeMap<&str, &i64> =
        new.values.iter().map(|(value, entry)| (entry.name.as_str(), value)).collect();
    for (value, before) in &old.values {
        let at = format!("{name}.{}", before.name);
        let after = new.values.get(value);
        let has_moved = numbers.get(before.name.as_str()).is_some_and(|other| *other != value);
        let renumbered = Kind::Renumbered { value: *value, new: after.map(|after| after.name.clone()) };
        // solution: begin — Part E: compare two versions of an enum
        match after {
            Some(after) if !has_moved && after.member == before.member => {
                if after.name != before.name {
                    found.push(change(at, Kind::Renamed { new: after.name.clone() }));
                }
            }
            _ => found.push(change(at, renumbered)),
        }
        // solution: end
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: ", self.at)?;
        match &self.kind {
            Kind::Root { old, new } => {
                write!(f, "changed from {} to {}", old.escape_debug(), new.escape_debug())
            }
            Kind::Gone => f.write_str("was removed, or became a different kind of type"),
            Kind::Removed { id } => {
                write!(
                    f,
                    "was removed, so a later field could reuse id {id}; next: keep the field and mark it deprecated"
                )
            }
            Kind::Moved { old, new } => {
                write!(
                    f,
                    "id changed from {old} to {new}; next: add fields at the end, or give every field an explicit id"
                )
            }
            Kind::Retyped { old, new } => {
                write!(f, "type changed from {old} to {new}, so its bytes are misread")
            }
            Kind::Redefaulted { old, new } => {
                write!(f, "default changed from {old} to {new}, so readers disagree when it is absent")
            }
            Kind::Required { now: true } => {
                f.write_str("became required, so new readers reject old buffers that lack it")
            }
            Kind::Required { now: false } => {
                f.write_str("is no longer required, so old readers reject new buffers that lack it")
            }
            Kind::Keyed { now: true } => {
                f.write_str("became the key, so lookups fail in old vectors, which are not sorted by it")
            }
            Kind::Keyed { now: false } => f.write_str(
                "is no longer the key, so old readers' lookups fail in vectors that are not sorted by it",
            ),
            Kind::Restructured => {
                f.write_str("struct layout changed; next: define a new struct, or use a table")
            }
            Kind::Renumbered { value, new: Some(new) } => {
                write!(f, "its number {value} now means {new}; next: add new values at the end")
            }
            Kind::Renumbered { value, new: None } => write!(f, "its number {value} is no longer defined"),
            Kind::Renamed { new } => {
                write!(f, "renamed to {new}, which affects JSON and source code but not buffers")
            }
        }
    }
}
