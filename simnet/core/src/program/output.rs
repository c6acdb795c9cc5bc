//! The values that programs report to their test.

use serde::{Serialize, Serializer};
use serde_json::Value;
use std::any::Any;
use std::fmt;
use std::rc::Rc;

/// A type-erased value that a program reported with [`output`](fn@super::output).
#[derive(Clone)]
pub struct Output {
    value: Rc<dyn Reported>,
    /// The number of the [`call`](super::call), if this output is its invocation or response.
    pub(super) call: Option<u64>,
}

trait Reported: Any + fmt::Debug {
    fn json(&self) -> Value;
    fn type_name(&self) -> &'static str;
}

impl<T: Serialize + fmt::Debug + 'static> Reported for T {
    fn json(&self) -> Value {
        crate::explain::record::to_value(self).unwrap_or_else(|_| Value::String(format!("{self:?}")))
    }

    fn type_name(&self) -> &'static str {
        std::any::type_name::<T>()
    }
}

impl Output {
    pub(super) fn new(value: impl Serialize + fmt::Debug + 'static, call: Option<u64>) -> Self {
        Output { value: Rc::new(value), call }
    }

    /// Returns a copy of the value, or `None` if its type is not `T`.
    pub fn get<T: Clone + 'static>(&self) -> Option<T> {
        let value: &dyn Any = &*self.value;
        value.downcast_ref().cloned()
    }

    /// Returns the name of the value's type, for error messages.
    pub(super) fn type_name(&self) -> &'static str {
        self.value.type_name()
    }
}

impl fmt::Debug for Output {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.value.fmt(f)
    }
}

impl Serialize for Output {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.value.json().serialize(serializer)
    }
}
