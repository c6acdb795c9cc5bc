//! Compares a source file with its patched version, function by function.

use std::ops::Range;
use syn::spanned::Spanned;
use syn::visit::Visit;

/// The body of a function that a patch changes.
#[derive(Debug, PartialEq, Eq)]
pub struct ChangedBody {
    /// The bytes of the original body in its file, including the braces.
    pub original: Range<usize>,
    /// The patched body, including the braces.
    pub code: String,
}

/// Returns the bodies that differ between two versions of a Rust file. Returns `None` if anything else differs, or if
/// either version has a syntax error.
pub fn changed(original: &str, patched: &str) -> Option<Vec<ChangedBody>> {
    let old_bodies = bodies(original)?;
    let new_bodies = bodies(patched)?;
    if surroundings(original, &old_bodies) != surroundings(patched, &new_bodies) {
        return None;
    }

    let mut changed = Vec::new();
    for (old, new) in old_bodies.into_iter().zip(new_bodies) {
        let code = &patched[new];
        if original[old.clone()] != *code {
            changed.push(ChangedBody { original: old, code: code.to_owned() });
        }
    }
    Some(changed)
}

/// Returns the pieces of `text` before, between and after `bodies`.
fn surroundings<'a>(text: &'a str, bodies: &[Range<usize>]) -> Vec<&'a str> {
    let mut pieces = Vec::new();
    let mut start = 0;
    for body in bodies {
        pieces.push(&text[start..body.start]);
        start = body.end;
    }
    pieces.push(&text[start..]);
    pieces
}

/// Returns the bytes of each function's body, in order. A nested function is part of the body around it.
fn bodies(text: &str) -> Option<Vec<Range<usize>>> {
    let mut finder = Finder::default();
    finder.visit_file(&syn::parse_str(text).ok()?);
    Some(finder.bodies)
}

#[derive(Default)]
struct Finder {
    bodies: Vec<Range<usize>>,
}

impl Finder {
    fn add(&mut self, signature: &syn::Signature, body: &syn::Block) {
        // A `const fn` cannot choose its body at run time.
        if signature.constness.is_none() {
            self.bodies.push(body.span().byte_range());
        }
    }
}

impl Visit<'_> for Finder {
    fn visit_item_fn(&mut self, function: &syn::ItemFn) {
        self.add(&function.sig, &function.block);
    }

    fn visit_impl_item_fn(&mut self, function: &syn::ImplItemFn) {
        self.add(&function.sig, &function.block);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ORIGINAL: &str = "\
const LIMIT: u8 = 1;
const fn least() -> u8 { 2 }
fn free() -> u8 { fn nested() -> u8 { 3 } nested() }
impl Counter { fn step(&self) -> u8 { 4 } }
";

    #[test]
    fn each_changed_body_is_found() {
        let changed = changed(ORIGINAL, &ORIGINAL.replace("3", "30").replace("4", "40")).unwrap();

        let pairs =
            Vec::from_iter(changed.iter().map(|body| (&ORIGINAL[body.original.clone()], &*body.code)));
        let free = ("{ fn nested() -> u8 { 3 } nested() }", "{ fn nested() -> u8 { 30 } nested() }");
        assert_eq!(pairs, [free, ("{ 4 }", "{ 40 }")]);
    }

    #[test]
    fn any_other_change_is_not_a_change_of_bodies() {
        let added_function = ("impl", "fn more() {}\nimpl");
        for (old, new) in [("1", "10"), ("2", "20"), ("&self", "&mut self"), added_function, ("4 }", "4")] {
            assert_eq!(changed(ORIGINAL, &ORIGINAL.replace(old, new)), None, "{old} to {new}");
        }
    }
}
