//! The operators and methods that students confuse with each other.

use syn::BinOp;

/// Pairs of methods that select opposite ends of an order or a sequence.
const OPPOSITES: [(&str, &str); 16] = [
    ("min", "max"),
    ("min_by", "max_by"),
    ("min_by_key", "max_by_key"),
    ("first", "last"),
    ("first_mut", "last_mut"),
    ("first_chunk", "last_chunk"),
    ("first_entry", "last_entry"),
    ("first_key_value", "last_key_value"),
    ("pop_first", "pop_last"),
    ("split_first", "split_last"),
    ("split_first_chunk", "split_last_chunk"),
    ("front", "back"),
    ("front_mut", "back_mut"),
    ("pop_front", "pop_back"),
    ("push_front", "push_back"),
    ("position", "rposition"),
];

/// Returns the method or function that selects the other end, such as `max` for `min`.
pub fn opposite(name: &str) -> Option<&'static str> {
    for (one, other) in OPPOSITES {
        if name == one {
            return Some(other);
        }
        if name == other {
            return Some(one);
        }
    }
    None
}

/// Returns the comparison that differs from `operator` only if the operands are equal, such as `<=` for `<`.
pub fn other_boundary(operator: &BinOp) -> Option<&'static str> {
    match operator {
        BinOp::Lt(_) => Some("<="),
        BinOp::Le(_) => Some("<"),
        BinOp::Gt(_) => Some(">="),
        BinOp::Ge(_) => Some(">"),
        _ => None,
    }
}

/// Returns the operator that ignores the overflow that `method` handles, such as `+` for `wrapping_add`.
pub fn plain_operator(method: &str) -> Option<&'static str> {
    match method {
        "wrapping_add" | "saturating_add" => Some("+"),
        "wrapping_sub" | "saturating_sub" => Some("-"),
        "wrapping_mul" | "saturating_mul" => Some("*"),
        _ => None,
    }
}
