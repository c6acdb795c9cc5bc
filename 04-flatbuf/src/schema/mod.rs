//! An in-memory model of a schema, parsed from the output of `flatc --binary --schema`. Provided code.
//!
//! A binary schema is itself a FlatBuffer, described by flatc's `reflection.fbs`; the
//! `flatbuffers-reflection` crate has its accessors. In that buffer, types refer to each other by index,
//! which the verifier does not check. [`read`](mod@read) checks each index and replaces it with a name.

pub mod read;

use std::collections::BTreeMap;
use std::fmt;

pub use flatbuffers_reflection::reflection as generated;

/// The type definitions of one schema.
#[derive(Clone, Debug, PartialEq)]
pub struct Schema {
    /// Tables and structs, by qualified name.
    pub objects: BTreeMap<String, Object>,
    /// Enums and unions, by qualified name.
    pub enums: BTreeMap<String, Enum>,
    /// The name of the root table.
    pub root: Option<String>,
    /// The 4-byte file identifier, if the schema defines one.
    pub identifier: Option<String>,
}

/// A table or a struct.
#[derive(Clone, Debug, PartialEq)]
pub struct Object {
    /// Whether this is a struct, whose fields have fixed offsets, rather than a table.
    pub is_struct: bool,
    /// The size of a struct in bytes, or 0 for a table.
    pub size: usize,
    /// The alignment of a struct, in bytes.
    pub align: usize,
    /// The fields by id. The id is the vtable index in a table, and the declaration order in a struct.
    pub fields: BTreeMap<u16, Field>,
}

/// A field of a table or struct.
#[derive(Clone, Debug, PartialEq)]
pub struct Field {
    /// The field's name, which buffers do not contain.
    pub name: String,
    /// The field's type.
    pub kind: Type,
    /// For a field of a struct, its offset from the start of the struct, in bytes.
    pub offset: usize,
    /// The value that readers use if the field is absent.
    pub default: WhenAbsent,
    /// Whether the field is deprecated, so that generated code can neither write nor read it.
    pub deprecated: bool,
    /// Whether the verifier rejects a buffer that lacks the field.
    pub required: bool,
    /// Whether vectors of this table are sorted by this field, for binary search.
    pub key: bool,
    /// Whether readers can distinguish an absent field from every value.
    pub optional: bool,
    /// The root table named by the `nested_flatbuffer` attribute, if any. `flatc` includes the attribute only
    /// with `--bfbs-builtins`.
    pub nested: Option<String>,
}

/// The default value of a scalar field.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct WhenAbsent {
    /// The default of an integer, boolean or enum field.
    pub integer: i64,
    /// The default of a floating-point field.
    pub real: f64,
}

/// The type of a field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Type {
    /// A scalar, with the name of its enum if it has one. A union's type tag is also a scalar.
    Scalar(Scalar, Option<String>),
    /// An offset to a string.
    Text,
    /// An offset to the named table, or the named struct stored inline.
    Object(String),
    /// An offset to a member of the named union.
    Union(String),
    /// An offset to a vector with this element type.
    Vector(Box<Type>),
    /// A fixed-length array with this element type and length, stored inline in a struct.
    Array(Box<Type>, usize),
}

/// The scalar types of FlatBuffers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the variants are named after Rust's primitive types")]
pub enum Scalar {
    Bool,
    I8,
    U8,
    I16,
    U16,
    I32,
    U32,
    I64,
    U64,
    F32,
    F64,
}

impl Scalar {
    /// Returns the size in bytes, which is also the alignment.
    pub fn size(self) -> usize {
        match self {
            Scalar::Bool | Scalar::I8 | Scalar::U8 => 1,
            Scalar::I16 | Scalar::U16 => 2,
            Scalar::I32 | Scalar::U32 | Scalar::F32 => 4,
            Scalar::I64 | Scalar::U64 | Scalar::F64 => 8,
        }
    }

    /// Returns whether this is `float` or `double`.
    pub fn is_float(self) -> bool {
        matches!(self, Scalar::F32 | Scalar::F64)
    }

    /// Formats the little-endian value in `bytes`, which must have [`Scalar::size`] bytes.
    pub fn show(self, bytes: &[u8]) -> String {
        let mut wide = [0; 8];
        wide[..bytes.len()].copy_from_slice(bytes);
        let number = u64::from_le_bytes(wide);
        match self {
            Scalar::Bool => (number != 0).to_string(),
            Scalar::I8 => (number as i8).to_string(),
            Scalar::I16 => (number as i16).to_string(),
            Scalar::I32 => (number as i32).to_string(),
            Scalar::I64 => (number as i64).to_string(),
            Scalar::U8 | Scalar::U16 | Scalar::U32 | Scalar::U64 => number.to_string(),
            // `{:?}` uses an exponent for extreme values, where `{}` would print up to 300 zeros.
            Scalar::F32 => format!("{:?}", f32::from_bits(number as u32)),
            Scalar::F64 => format!("{:?}", f64::from_bits(number)),
        }
    }
}

impl fmt::Display for Scalar {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Scalar::Bool => "bool",
            Scalar::I8 => "int8",
            Scalar::U8 => "uint8",
            Scalar::I16 => "int16",
            Scalar::U16 => "uint16",
            Scalar::I32 => "int32",
            Scalar::U32 => "uint32",
            Scalar::I64 => "int64",
            Scalar::U64 => "uint64",
            Scalar::F32 => "float",
            Scalar::F64 => "double",
        })
    }
}

impl fmt::Display for Type {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Type::Scalar(scalar, None) => scalar.fmt(f),
            Type::Scalar(_, Some(name)) | Type::Object(name) | Type::Union(name) => f.write_str(name),
            Type::Text => f.write_str("string"),
            Type::Vector(of) => write!(f, "[{of}]"),
            Type::Array(of, length) => write!(f, "[{of}:{length}]"),
        }
    }
}

/// The definition of an enum or a union.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Enum {
    /// Whether this is a union, whose values are type tags.
    pub is_union: bool,
    /// The integer type that stores a value in a buffer.
    pub underlying: Scalar,
    /// The enum's values or the union's members, by number.
    pub values: BTreeMap<i64, EnumValue>,
}

/// A value of an enum, or a member of a union.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EnumValue {
    /// The value's name, which buffers do not contain.
    pub name: String,
    /// The type of a union's member.
    pub member: Option<Type>,
}
