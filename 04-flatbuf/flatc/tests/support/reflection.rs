//! Reads the declarations of a schema from its binary form.

use super::{flatc, new_schema, old_schema, temporary_directory};
use flatbuffers_reflection::reflection::{BaseType, Object, root_as_schema};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::OnceLock;

/// Compiles a schema to its binary form, which describes its tables and fields.
pub fn compile(schema: &Path) -> Vec<u8> {
    let directory = temporary_directory();
    flatc(&directory, &["--binary", "--schema"], schema, &[]).expect("the build has accepted the schema");
    let name = schema.file_name().expect("a schema is a file");
    fs::read(directory.path().join(name).with_extension("bfbs")).expect("flatc should write a binary schema")
}

pub fn root_table(compiled: &[u8]) -> Object<'_> {
    let schema = root_as_schema(compiled).expect("flatc should write a valid binary schema");
    schema.root_table().expect("the schema should have a root_type")
}

/// How your schema shows that a reading has a humidity: by that field alone, or with a flag such as `has_humidity`.
pub struct Presence {
    /// The default of each further new field that can be a flag. A flag is set if it has another value.
    flags: BTreeMap<String, i64>,
    /// The default of `humidity`, if that is a valid percentage. Only a flag can then tell it from none.
    valid_default: Option<i64>,
}

impl Presence {
    pub fn of_new_schema() -> &'static Self {
        static PRESENCE: OnceLock<Presence> = OnceLock::new();
        PRESENCE.get_or_init(|| {
            Self::read(root_table(&compile(&new_schema())), root_table(&compile(&old_schema())))
        })
    }

    fn read(new: Object<'_>, old: Object<'_>) -> Self {
        let mut presence = Presence { flags: BTreeMap::new(), valid_default: None };
        for field in new.fields().iter().filter(|field| !field.deprecated()) {
            let default = field.default_integer();
            let is_new = old.fields().iter().all(|old_field| old_field.name() != field.name());
            let is_byte =
                [BaseType::Bool, BaseType::Byte, BaseType::UByte].contains(&field.type_().base_type());
            if field.name() == "humidity" {
                if !field.optional() && (0..=100).contains(&default) {
                    presence.valid_default = Some(default);
                }
            } else if is_new && is_byte {
                presence.flags.insert(field.name().to_owned(), default);
            }
        }
        presence
    }

    /// Sets the flags in `fields`, if those have a humidity.
    pub fn set_flags(&self, fields: &mut Map<String, Value>) {
        if fields.contains_key("humidity") {
            for (name, default) in &self.flags {
                fields.insert(name.clone(), json!(u8::from(*default == 0)));
            }
        }
    }

    /// Gives `fields` a humidity exactly if a flag is set, unless the schema needs no flag or has none.
    pub fn apply_flags(&self, fields: &mut Map<String, Value>) {
        let Some(default) = self.valid_default else { return };
        if self.flags.iter().any(|(name, default)| is_set(fields.get(name), *default)) {
            fields.entry("humidity").or_insert(json!(default));
        } else if !self.flags.is_empty() {
            fields.remove("humidity");
        }
    }
}

fn is_set(flag: Option<&Value>, default: i64) -> bool {
    match flag {
        Some(Value::Bool(value)) => i64::from(*value) != default,
        Some(value) => value.as_i64() != Some(default),
        None => false,
    }
}
