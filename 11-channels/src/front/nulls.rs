//! Finds the values that an encoding with only one null would deliver as another value. Provided code.
//!
//! CBOR and JSON write `Some(x)` as `x`. So `Some(None)` and `Some(())` become null, which is decoded as `None`.

use serde::ser::{self, Error as _, Serialize, Serializer};
use serde_json::Error;

/// The encoding of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Format {
    Cbor,
    /// JSON also writes NaN and the infinities as null.
    Json,
}

/// Fails if `message` has a `Some` whose contents become null in `format`.
pub(super) fn check<T: Serialize + ?Sized>(message: &T, format: Format) -> Result<(), Error> {
    message.serialize(format).map(drop)
}

/// The name of a type, a variant or a field.
type Name = &'static str;

/// Implements methods whose result does not depend on their arguments.
macro_rules! constant {
    ($result:expr; $($method:ident($($type:ty),*)),*) => {$(
        fn $method(self, $(_: $type),*) -> Result<bool, Error> {
            Ok($result)
        }
    )*};
}

/// Implements methods that begin a compound value.
macro_rules! begin_compound {
    ($($method:ident($($type:ty),*) -> $compound:ident;)*) => {$(
        type $compound = Self;

        fn $method(self, $(_: $type),*) -> Result<Self, Error> {
            Ok(self)
        }
    )*};
}

/// Serializing a value returns whether it becomes null.
impl Serializer for Format {
    type Ok = bool;
    type Error = Error;

    constant!(true; serialize_none(), serialize_unit(), serialize_unit_struct(Name));
    constant!(false; serialize_i8(i8), serialize_i16(i16), serialize_i32(i32), serialize_i64(i64), serialize_i128(i128));
    constant!(false; serialize_u8(u8), serialize_u16(u16), serialize_u32(u32), serialize_u64(u64), serialize_u128(u128));
    constant!(false; serialize_bool(bool), serialize_char(char), serialize_str(&str), serialize_bytes(&[u8]));
    constant!(false; serialize_unit_variant(Name, u32, Name));

    begin_compound! {
        serialize_seq(Option<usize>) -> SerializeSeq;
        serialize_tuple(usize) -> SerializeTuple;
        serialize_tuple_struct(Name, usize) -> SerializeTupleStruct;
        serialize_tuple_variant(Name, u32, Name, usize) -> SerializeTupleVariant;
        serialize_map(Option<usize>) -> SerializeMap;
        serialize_struct(Name, usize) -> SerializeStruct;
        serialize_struct_variant(Name, u32, Name, usize) -> SerializeStructVariant;
    }

    fn serialize_f32(self, value: f32) -> Result<bool, Error> {
        self.serialize_f64(value.into())
    }

    fn serialize_f64(self, value: f64) -> Result<bool, Error> {
        Ok(self == Format::Json && !value.is_finite())
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<bool, Error> {
        let is_null = value.serialize(self)?;
        if is_null {
            return Err(Error::custom(
                "it has a `Some` whose contents are encoded as null, as in `Some(None)`, and which would arrive as `None`; next: use an enum",
            ));
        }
        Ok(false)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: Name, value: &T) -> Result<bool, Error> {
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: Name,
        _: u32,
        _: Name,
        value: &T,
    ) -> Result<bool, Error> {
        check(value, self).map(|()| false)
    }

    fn is_human_readable(&self) -> bool {
        *self == Format::Json
    }
}

/// Implements the trait of a compound value. Each listed method takes an inner value after its listed argument.
macro_rules! impl_compound {
    ($compound:ident: $($method:ident($($key:ty)?)),*) => {
        impl ser::$compound for Format {
            type Ok = bool;
            type Error = Error;

            $(fn $method<T: Serialize + ?Sized>(&mut self, $(_: $key,)? value: &T) -> Result<(), Error> {
                check(value, *self)
            })*

            fn end(self) -> Result<bool, Error> {
                Ok(false)
            }
        }
    };
}

impl_compound!(SerializeSeq: serialize_element());
impl_compound!(SerializeTuple: serialize_element());
impl_compound!(SerializeTupleStruct: serialize_field());
impl_compound!(SerializeTupleVariant: serialize_field());
impl_compound!(SerializeMap: serialize_key(), serialize_value());
impl_compound!(SerializeStruct: serialize_field(Name));
impl_compound!(SerializeStructVariant: serialize_field(Name));
