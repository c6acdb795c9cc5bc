//! Detects tables, structs, enums and unions that were renamed but are otherwise unchanged. Provided code.
//!
//! Buffers contain no names. So a type with a new name counts as the old type if the old name is gone, the
//! layout is the same, and it is used by the same field id or union tag.

use crate::schema::{Enum, Object, Schema, Type};
use std::collections::{BTreeMap, BTreeSet};

/// Maps the old name of each renamed type to its new name.
pub fn renames(old: &Schema, new: &Schema) -> BTreeMap<String, String> {
    let mut walk = Walk { old, new, seen: BTreeSet::new(), found: BTreeMap::new(), taken: BTreeSet::new() };
    if let (Some(old_item), Some(new_item)) = (&old.root, &new.root) {
        walk.pair(old_item, new_item);
    }
    for name in old.objects.keys().chain(old.enums.keys()) {
        walk.pair(name, name);
    }
    walk.found
}

/// Returns a copy of `new` in which every renamed type has its old name.
pub fn with_old_names(new: &Schema, renames: &BTreeMap<String, String>) -> Schema {
    let old_names: BTreeMap<&str, &str> =
        renames.iter().map(|(old_item, new_item)| (new_item.as_str(), old_item.as_str())).collect();
    let name = |new_item: &String| match old_names.get(new_item.as_str()) {
        Some(old_item) => old_item.to_string(),
        None => new_item.clone(),
    };

    let mut objects: BTreeMap<String, Object> =
        new.objects.iter().map(|(new_item, definition)| (name(new_item), definition.clone())).collect();
    for field in objects.values_mut().flat_map(|definition| definition.fields.values_mut()) {
        field.kind = map_names(&field.kind, &name);
        field.nested = field.nested.as_ref().map(name);
    }

    let mut enums: BTreeMap<String, Enum> =
        new.enums.iter().map(|(new_item, definition)| (name(new_item), definition.clone())).collect();
    for value in enums.values_mut().flat_map(|definition| definition.values.values_mut()) {
        value.member = value.member.as_ref().map(|member| map_names(member, &name));
    }

    Schema { objects, enums, root: new.root.as_ref().map(name), identifier: new.identifier.clone() }
}

/// Returns `kind` with each type name in it mapped through `name`.
fn map_names(kind: &Type, name: &impl Fn(&String) -> String) -> Type {
    match kind {
        Type::Scalar(scalar, definition) => Type::Scalar(*scalar, definition.as_ref().map(name)),
        Type::Text => Type::Text,
        Type::Object(definition) => Type::Object(name(definition)),
        Type::Union(definition) => Type::Union(name(definition)),
        Type::Vector(definition) => Type::Vector(Box::new(map_names(definition, name))),
        Type::Array(definition, length) => Type::Array(Box::new(map_names(definition, name)), *length),
    }
}

/// A traversal of an old and a new schema in lockstep, which collects the types that were renamed.
struct Walk<'a> {
    old: &'a Schema,
    new: &'a Schema,
    seen: BTreeSet<(&'a str, &'a str)>,
    found: BTreeMap<String, String>,
    /// The type names of the new schema that have already been identified as the new name of an old type.
    taken: BTreeSet<&'a str>,
}

/// The names of an old and a new type that are used by the same field id or union tag.
type Pair<'a> = (&'a str, &'a str);

impl<'a> Walk<'a> {
    /// Compares two corresponding types, and every pair of types that they refer to. It uses an explicit
    /// stack, because a schema may be nested too deeply for recursion.
    fn pair(&mut self, old_item: &'a str, new_item: &'a str) {
        let mut stack = vec![(old_item, new_item)];
        while let Some((old_item, new_item)) = stack.pop() {
            let is_first_visit = self.seen.insert((old_item, new_item));
            if !is_first_visit || !self.is_same(old_item, new_item) {
                continue;
            }
            if old_item != new_item {
                self.found.insert(old_item.to_string(), new_item.to_string());
                self.taken.insert(new_item);
            }
            // Push in reverse, so that the first pair is popped first.
            stack.extend(self.children(old_item, new_item).into_iter().rev());
        }
    }

    /// Returns the corresponding pairs of types that the fields or members of two types refer to.
    fn children(&self, old_item: &str, new_item: &str) -> Vec<Pair<'a>> {
        let mut pairs = Vec::new();
        if let (Some(old), Some(new)) = (self.old.objects.get(old_item), self.new.objects.get(new_item)) {
            for (id, old_field) in &old.fields {
                let Some(new_field) = new.fields.get(id) else { continue };
                if let Some(pair) = names(&old_field.kind, &new_field.kind) {
                    pairs.push(pair);
                }
                if let (Some(old_root), Some(new_root)) = (&old_field.nested, &new_field.nested) {
                    pairs.push((old_root.as_str(), new_root.as_str()));
                }
            }
        }
        if let (Some(old), Some(new)) = (self.old.enums.get(old_item), self.new.enums.get(new_item)) {
            for (number, old_value) in &old.values {
                let Some(new_value) = new.values.get(number) else { continue };
                if let (Some(old_member), Some(new_member)) = (&old_value.member, &new_value.member)
                    && let Some(pair) = names(old_member, new_member)
                {
                    pairs.push(pair);
                }
            }
        }
        pairs
    }

    /// Returns whether `old_item` in the old schema and `new_item` in the new one name the same type. That
    /// holds if the names are equal. It also holds if each name exists only in its own schema, neither
    /// belongs to a rename that was already found, and both types have the same layout.
    fn is_same(&self, old_item: &str, new_item: &str) -> bool {
        if old_item == new_item {
            return true;
        }
        let has =
            |schema: &Schema, name| schema.objects.contains_key(name) || schema.enums.contains_key(name);
        let is_taken = has(self.new, old_item)
            || has(self.old, new_item)
            || self.found.contains_key(old_item)
            || self.taken.contains(new_item);
        !is_taken && self.has_same_layout(old_item, new_item)
    }

    fn has_same_layout(&self, old_item: &str, new_item: &str) -> bool {
        if let (Some(old), Some(new)) = (self.old.objects.get(old_item), self.new.objects.get(new_item)) {
            return old.is_struct == new.is_struct
                && old.size == new.size
                && old.align == new.align
                && common_fields_match(old, new);
        }
        match (self.old.enums.get(old_item), self.new.enums.get(new_item)) {
            (Some(old), Some(new)) => old.is_union == new.is_union && old.underlying == new.underlying,
            _ => false,
        }
    }
}

/// Returns whether each field id that both objects have has the same type in both, apart from type names.
fn common_fields_match(old: &Object, new: &Object) -> bool {
    old.fields.iter().all(|(id, old_field)| match new.fields.get(id) {
        Some(new_field) => map_names(&old_field.kind, &erase_name) == map_names(&new_field.kind, &erase_name),
        None => true,
    })
}

/// Returns the type names inside two field types, if both are of the same kind (enum, object, union, vector
/// or array).
fn names<'a>(old_item: &'a Type, new_item: &'a Type) -> Option<Pair<'a>> {
    match (old_item, new_item) {
        (Type::Scalar(_, Some(old_item)), Type::Scalar(_, Some(new_item)))
        | (Type::Object(old_item), Type::Object(new_item))
        | (Type::Union(old_item), Type::Union(new_item)) => Some((old_item, new_item)),
        // Vectors and arrays cannot be nested, so this recurses only once.
        (Type::Vector(old_item), Type::Vector(new_item))
        | (Type::Array(old_item, _), Type::Array(new_item, _)) => names(old_item, new_item),
        _ => None,
    }
}

fn erase_name(_: &String) -> String {
    String::new()
}
