//! Parses a binary schema into a [`Schema`]. The file is untrusted input, so it is verified like any other
//! buffer. Provided code.

use super::generated as flat;
use super::{Enum, EnumValue, Field, Object, Scalar, Schema, Type, WhenAbsent};
use crate::limits::{Limits, Refusal, SMALLEST_TABLE};
use flatbuffers::{VerifierOptions, root_with_opts};
use std::collections::{BTreeMap, BTreeSet};

/// The file identifier of binary schemas, `BFBS`.
pub const IDENTIFIER: &str = flat::SCHEMA_IDENTIFIER;

/// The maximum size of a binary schema, in bytes.
pub const MAX_BYTES: usize = 16 << 20;

/// Returns the verifier's options for a schema of `length` bytes. They are more generous than [`Limits`],
/// because many offsets in a binary schema point to the same data, which the verifier visits each time.
fn options(length: usize) -> VerifierOptions {
    VerifierOptions {
        max_depth: 16,
        max_tables: length / SMALLEST_TABLE,
        max_apparent_size: length.saturating_mul(64),
        ignore_missing_null_terminator: false,
    }
}

/// Parses a buffer written by `flatc --binary --schema`.
///
/// # Errors
/// If the buffer is not a valid binary schema, refers to a type that it does not define, or uses 64-bit
/// offsets.
pub fn read(bytes: &[u8]) -> Result<Schema, Refusal> {
    Limits { longest: MAX_BYTES, ..Limits::default() }.allow(bytes.len())?;
    let found = bytes.get(4..8).unwrap_or_default();
    if found != IDENTIFIER.as_bytes() {
        let found = format!("\"{}\"", found.escape_ascii());
        return Err(Refusal::Identifier { found, expected: IDENTIFIER });
    }
    let schema = root_with_opts::<flat::Schema<'_>>(&options(bytes.len()), bytes)
        .map_err(|why| Refusal::Invalid { length: bytes.len(), why })?;

    let names = schema.objects().iter().map(|definition| definition.name()).collect();
    let mut objects = BTreeMap::new();
    for definition in schema.objects().iter() {
        objects.insert(name(definition.name())?, object(&schema, &names, definition)?);
    }
    let mut enums = BTreeMap::new();
    for definition in schema.enums().iter() {
        enums.insert(name(definition.name())?, enumeration(&schema, definition)?);
    }

    let root = schema.root_table().map(|root| name(root.name())).transpose()?;
    if let Some(root) = &root
        && objects.get(root).is_none_or(|definition| definition.is_struct)
    {
        return Err(Refusal::value("root table", root, "one of the schema's tables"));
    }
    let identifier = match schema.file_ident() {
        None | Some("") => None,
        Some(identifier) => Some(identifier.to_string()),
    };
    Ok(Schema { objects, enums, root, identifier })
}

/// Validates a name. Names are printed, so they must not contain terminal control characters.
fn name(text: &str) -> Result<String, Refusal> {
    let is_allowed = |character: char| character.is_alphanumeric() || character == '_' || character == '.';
    if text.chars().all(is_allowed) {
        return Ok(text.to_string());
    }
    Err(Refusal::value("name", text.escape_debug(), "letters, digits, `_` and `.`"))
}

fn object(
    schema: &flat::Schema<'_>,
    names: &BTreeSet<&str>,
    definition: flat::Object<'_>,
) -> Result<Object, Refusal> {
    let size = usize::try_from(definition.bytesize());
    let align = usize::try_from(definition.minalign());
    let (Ok(size), Ok(align @ 1..=256)) = (size, align) else {
        return Err(Refusal::value(
            "object size",
            definition.bytesize(),
            "a non-negative size, and an alignment from 1 to 256",
        ));
    };

    let mut fields = BTreeMap::new();
    for entry in definition.fields().iter() {
        let label = name(entry.name())?;
        if entry.offset64() || entry.type_().base_type() == flat::BaseType::Vector64 {
            return Err(Refusal::value(
                "field",
                label,
                "32-bit offsets, but it has `offset64` or `vector64`",
            ));
        }
        let field = Field {
            name: label,
            kind: kind(schema, entry.type_())?,
            offset: entry.offset().into(),
            default: WhenAbsent { integer: entry.default_integer(), real: entry.default_real() },
            deprecated: entry.deprecated(),
            // Generated code neither writes nor verifies a deprecated field, whatever its other attributes are.
            required: entry.required() && !entry.deprecated(),
            key: entry.key() && !entry.deprecated(),
            optional: entry.optional(),
            nested: nested(names, definition, entry)?,
        };
        fields.insert(entry.id(), field);
    }
    Ok(Object { is_struct: definition.is_struct(), size, align, fields })
}

/// Resolves the table named by a field's `nested_flatbuffer` attribute. A table in the field's own namespace
/// takes precedence.
fn nested(
    names: &BTreeSet<&str>,
    definition: flat::Object<'_>,
    field: flat::Field<'_>,
) -> Result<Option<String>, Refusal> {
    let attribute = field.attributes().into_iter().flatten().find(|entry| entry.key() == "nested_flatbuffer");
    let Some(short) = attribute.and_then(|entry| entry.value()) else { return Ok(None) };
    let short = name(short)?;
    if let Some((namespace, _)) = definition.name().rsplit_once('.') {
        let qualified = format!("{namespace}.{short}");
        if names.contains(qualified.as_str()) {
            return Ok(Some(qualified));
        }
    }
    Ok(Some(short))
}

fn enumeration(schema: &flat::Schema<'_>, definition: flat::Enum<'_>) -> Result<Enum, Refusal> {
    let Type::Scalar(underlying, _) = kind(schema, definition.underlying_type())? else {
        return Err(Refusal::value(
            "enum",
            definition.name().escape_debug(),
            "a scalar as its underlying type",
        ));
    };

    let mut values = BTreeMap::new();
    for entry in definition.values().iter() {
        let member = match entry.union_type() {
            Some(member) if member.base_type() != flat::BaseType::None => Some(kind(schema, member)?),
            _ => None,
        };
        values.insert(entry.value(), EnumValue { name: name(entry.name())?, member });
    }
    Ok(Enum { is_union: definition.is_union(), underlying, values })
}

/// Converts a type, and checks that any table, struct or enum that it refers to exists.
fn kind(schema: &flat::Schema<'_>, definition: flat::Type<'_>) -> Result<Type, Refusal> {
    match definition.base_type() {
        flat::BaseType::Vector => {
            Ok(Type::Vector(Box::new(element_type(schema, definition.element(), definition.index())?)))
        }
        flat::BaseType::Array => {
            let element = element_type(schema, definition.element(), definition.index())?;
            Ok(Type::Array(Box::new(element), definition.fixed_length().into()))
        }
        base => element_type(schema, base, definition.index()),
    }
}

fn element_type(schema: &flat::Schema<'_>, base: flat::BaseType, index: i32) -> Result<Type, Refusal> {
    let scalar = match base {
        flat::BaseType::String => return Ok(Type::Text),
        flat::BaseType::Obj => return object_name(schema, index).map(Type::Object),
        flat::BaseType::Union => return enum_name(schema, index, "union index").map(Type::Union),
        flat::BaseType::Bool => Scalar::Bool,
        flat::BaseType::Byte => Scalar::I8,
        flat::BaseType::UType | flat::BaseType::UByte => Scalar::U8,
        flat::BaseType::Short => Scalar::I16,
        flat::BaseType::UShort => Scalar::U16,
        flat::BaseType::Int => Scalar::I32,
        flat::BaseType::UInt => Scalar::U32,
        flat::BaseType::Long => Scalar::I64,
        flat::BaseType::ULong => Scalar::U64,
        flat::BaseType::Float => Scalar::F32,
        flat::BaseType::Double => Scalar::F64,
        other => return Err(Refusal::value("base type", other.0, "a type that this program supports")),
    };
    let enumeration = if index == -1 { None } else { Some(enum_name(schema, index, "enum index")?) };
    Ok(Type::Scalar(scalar, enumeration))
}

/// Returns the name of the table or struct at `index`.
fn object_name(schema: &flat::Schema<'_>, index: i32) -> Result<String, Refusal> {
    let position = checked_index(index, schema.objects().len(), "table index")?;
    name(schema.objects().get(position).name())
}

/// Returns the name of the enum or union at `index`. `what` describes the index in an error.
fn enum_name(schema: &flat::Schema<'_>, index: i32, what: &'static str) -> Result<String, Refusal> {
    let position = checked_index(index, schema.enums().len(), what)?;
    name(schema.enums().get(position).name())
}

/// Converts `index` to a position in a list of `count` types, or fails if it is out of range.
fn checked_index(index: i32, count: usize, what: &'static str) -> Result<usize, Refusal> {
    match usize::try_from(index) {
        Ok(position) if position < count => Ok(position),
        _ => Err(Refusal::value(what, index, "the index of a type in this schema")),
    }
}
