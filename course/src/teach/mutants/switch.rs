//! Compiles many mutants into one build, in which an environment variable selects the mutant that runs.
//!
//! The body of each mutated function becomes a `match` with one arm for the original code and one for each
//! mutant. A compiler error therefore lies inside the mutant that causes it.

use super::mutant::Mutant;
use crate::tree::{self, Tree};
use anyhow::Result;
use course_run::lab::Lab;
use std::collections::BTreeSet;
use std::ops::Range;

/// The environment variable that holds the index of the mutant to run.
pub const ACTIVE: &str = "COURSE_MUTANT";

/// The environment variable that names a file, to which the original code appends the index of each mutant
/// that could have changed the run. If it is empty, each index is printed instead, after [`REACHED_PREFIX`].
pub const REACHED: &str = "COURSE_REACHED";

/// The text before a printed index.
pub const REACHED_PREFIX: &str = "course mutant reached: ";

/// The place of one mutant in the rewritten sources.
pub struct Location {
    /// The index of the mutant.
    pub index: usize,
    /// The path of the file, relative to the workspace.
    pub path: String,
    /// The 1-based lines that hold the mutant.
    pub lines: Range<usize>,
}

/// A function whose body is chosen at run time.
pub struct Function {
    /// The path of its file, relative to the workspace.
    pub path: String,
    /// The bytes of its body in the file, including the braces.
    pub body: Range<usize>,
    /// The body that runs unless one of `arms` is selected.
    pub original: String,
    /// The other bodies. There is at least one.
    pub arms: Vec<Arm>,
}

/// A changed body of a function.
pub struct Arm {
    /// The value of [`ACTIVE`] that selects it.
    pub index: usize,
    /// The body, including the braces.
    pub code: String,
}

/// A mutant, and the index that selects it at run time.
struct IndexedMutant<'a> {
    index: usize,
    mutant: &'a Mutant,
}

/// Adds `mutants` to the sources of `lab` in `tree`, except those whose index is in `invalid`.
pub fn insert(
    tree: &mut Tree,
    lab: &Lab,
    mutants: &[Mutant],
    invalid: &BTreeSet<usize>,
) -> Result<Vec<Location>> {
    let mut valid = Vec::new();
    for (index, mutant) in mutants.iter().enumerate() {
        if !invalid.contains(&index) {
            valid.push(IndexedMutant { index, mutant });
        }
    }

    let mut functions = Vec::new();
    for of_function in valid.chunk_by(|a, b| a.mutant.file == b.mutant.file && a.mutant.body == b.mutant.body)
    {
        let Mutant { file, body, .. } = of_function[0].mutant;
        let path = lab.file(&format!("src/{file}"));
        let text = tree::text(tree, &path)?;
        let mut arms = Vec::new();
        for IndexedMutant { index, mutant } in of_function {
            let before = &text[body.start..mutant.range.start];
            let after = &text[mutant.range.end..body.end];
            arms.push(Arm { index: *index, code: format!("{before}{}{after}", mutant.replacement) });
        }
        functions.push(Function { path, body: body.clone(), original: with_probes(text, of_function), arms });
    }
    insert_functions(tree, &lab.folder.name, &functions, mutants.len())
}

/// Rewrites `functions` in the sources of the package in the directory `package` of `tree`. Those of one file must be
/// adjacent and in order, and all indices must be less than `count`.
pub fn insert_functions(
    tree: &mut Tree,
    package: &str,
    functions: &[Function],
    count: usize,
) -> Result<Vec<Location>> {
    let mut locations = Vec::new();
    for of_file in functions.chunk_by(|a, b| a.path == b.path) {
        let path = &of_file[0].path;
        let text = rewrite(tree::text(tree, path)?, of_file, &mut locations);
        tree.insert(path.clone(), text.into());
    }

    for crate_root in ["src/lib.rs", "src/main.rs"] {
        if let Some(file) = tree.get_mut(&format!("{package}/{crate_root}")) {
            file.bytes.extend(module(count).bytes());
        }
    }
    Ok(locations)
}

/// Returns the index of the mutant that contains a line of the rewritten file at `path`.
pub fn mutant_at(locations: &[Location], path: &str, line: usize) -> Option<usize> {
    let location =
        locations.iter().find(|location| location.path == path && location.lines.contains(&line))?;
    Some(location.index)
}

/// Returns the module that the code from [`rewrite`] calls. It must be appended to the crate root.
///
/// Its `active` returns the index of the selected mutant. Its `reached` logs the first visit to a mutant's
/// code in the file that [`REACHED`] names, or on stderr if that variable is empty. It always returns
/// `false`, so that a condition can call it without changing its value. Its `Operand` compares like the value
/// inside it, and calls a function if the other operand is equal.
fn module(mutants: usize) -> String {
    format!(
        r#"
#[allow(dead_code)]
mod course_mutant {{
    use std::sync::atomic::{{AtomicBool, Ordering::Relaxed}};
    pub fn active() -> usize {{
        static INDEX: std::sync::OnceLock<usize> = std::sync::OnceLock::new();
        *INDEX.get_or_init(|| std::env::var("{ACTIVE}").map_or(usize::MAX, |index| index.parse().unwrap()))
    }}
    pub fn reached(index: usize) -> bool {{
        static SEEN: [AtomicBool; {mutants}] = [const {{ AtomicBool::new(false) }}; {mutants}];
        if !SEEN[index].load(Relaxed) {{
            SEEN[index].store(true, Relaxed);
            match std::env::var_os("{REACHED}") {{
                Some(path) if path.is_empty() => eprint!("{{}}", format!("\n{REACHED_PREFIX}{{index}}\n")),
                Some(path) => {{
                    let mut file = std::fs::File::options().append(true).open(path).unwrap();
                    std::io::Write::write_all(&mut file, format!("{{index}}\n").as_bytes()).unwrap();
                }}
                None => {{}}
            }}
        }}
        false
    }}
    pub struct Operand<'a, A: ?Sized>(pub &'a A, pub fn() -> bool);
    impl<A: PartialEq<B> + ?Sized, B: ?Sized> PartialEq<B> for Operand<'_, A> {{
        fn eq(&self, other: &B) -> bool {{
            *self.0 == *other
        }}
    }}
    impl<A: PartialOrd<B> + ?Sized, B: ?Sized> PartialOrd<B> for Operand<'_, A> {{
        fn partial_cmp(&self, other: &B) -> Option<std::cmp::Ordering> {{
            let order = A::partial_cmp(self.0, other);
            if order == Some(std::cmp::Ordering::Equal) {{
                (self.1)();
            }}
            order
        }}
    }}
}}
"#
    )
}

/// Returns `text`, which is the file of `functions`, with a `match` as the body of each. Adds the place of each arm to
/// `locations`.
fn rewrite(text: &str, functions: &[Function], locations: &mut Vec<Location>) -> String {
    let mut output = String::new();
    let mut copied = 0;
    for Function { path, body, original, arms } in functions {
        let indices: Vec<String> = arms.iter().map(|arm| arm.index.to_string()).collect();
        output += &text[copied..body.start];
        // The original comes first, so that it determines the type behind an `impl Trait`.
        output += &format!(
            "{{ #![allow(unused)] match crate::course_mutant::active() {{ \
             course_mutant if !matches!(course_mutant, {}) => {original}\n",
            indices.join(" | ")
        );

        let mut line = output.lines().count() + 1;
        for Arm { index, code } in arms {
            let end = line + code.lines().count();
            locations.push(Location { index: *index, path: path.clone(), lines: line..end });
            line = end;
            output += &format!("{index} => {code}\n");
        }
        output += "_ => unreachable!() } }";
        copied = body.end;
    }
    output + &text[copied..]
}

/// Returns the original body of a function, with the probe of each of its mutants.
fn with_probes(text: &str, mutants: &[IndexedMutant]) -> String {
    // The sort is stable, so probes at the same offset nest: inner ones close first, and outer ones open first.
    let mut insertions = Vec::new();
    for IndexedMutant { index, mutant } in mutants.iter().rev() {
        let (_, closing) = mutant.probe;
        insertions.push((mutant.probed.end, closing, index));
    }
    for IndexedMutant { index, mutant } in mutants {
        let (opening, _) = mutant.probe;
        insertions.push((mutant.probed.start, opening, index));
    }
    insertions.sort_by_key(|(offset, ..)| *offset);

    let body = &mutants[0].mutant.body;
    let mut output = String::new();
    let mut copied = body.start;
    for (offset, code, index) in insertions {
        output += &text[copied..offset];
        output += &code.replace("PROBE", &format!("crate::course_mutant::reached({index})"));
        copied = offset;
    }
    output + &text[copied..body.end]
}

/// Returns the file and the line of each location in the compiler's error messages.
pub fn error_locations(errors: &str) -> impl Iterator<Item = (String, usize)> {
    errors.lines().filter_map(|line| {
        let mut parts = line.trim_start().strip_prefix("--> ")?.rsplitn(3, ':').skip(1);
        let line = parts.next()?.parse().ok()?;
        Some((parts.next()?.replace('\\', "/"), line))
    })
}
