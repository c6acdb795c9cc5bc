//! Silences the warnings that an unimplemented task causes, without hiding those about a student's own code.
//!
//! A `todo!` leaves variables unused, and makes the code after it unreachable. Allowing those lints in the whole
//! crate would also hide a student's unused `ballot`. Instead, each task gets lines that the student deletes:
//!
//! ```text
//! fn prepare(&mut self, from: NodeId, ballot: Ballot) {
//!     let _ = (&from, &ballot); // Delete this line when you write the task.
//!     todo!("Part A: answer a Prepare");
//!     self.assert_invariants();
//! }
//! ```
//!
//! Unreachable code is allowed by the file's first line. An attribute on the function would touch its doc comment, so
//! that git would report a conflict between the student's deletion and any fix to the comment's end.

use crate::syntax::tokens;
use crate::workspace::leftovers::{ALLOW_UNREACHABLE, NOTE};
use std::collections::BTreeMap;
use syn::spanned::Spanned;
use syn::visit::{self, Visit};

/// Inserts the lines that keep the unimplemented tasks in a Rust file free of warnings.
///
/// A file that has such lines already, or is not valid Rust, is returned unchanged.
pub fn silence_warnings(text: &str) -> String {
    if text.contains(NOTE) || text.contains(ALLOW_UNREACHABLE) {
        return text.to_owned();
    }
    let Ok(file) = syn::parse_file(text) else { return text.to_owned() };
    let mut scanner = Scanner {
        lines: text.lines().collect(),
        variables: Vec::new(),
        first_todo: None,
        has_unreachable_code: false,
        insertions: BTreeMap::new(),
    };
    scanner.visit_file(&file);

    let mut out = String::new();
    if scanner.has_unreachable_code {
        out.push_str(ALLOW_UNREACHABLE);
    }
    for (number, line) in (1..).zip(text.split_inclusive('\n')) {
        if let Some(inserted) = scanner.insertions.get(&number) {
            out.push_str(&format!("{inserted} {NOTE}\n"));
        }
        out.push_str(line);
    }
    out
}

/// A parameter or a local variable.
struct Variable {
    name: String,
    is_mutable: bool,
    /// Whether the code so far mentions it. It may then have been moved.
    is_used: bool,
}

/// Walks through a file in the order of its source, and tracks which variables are in scope.
struct Scanner<'a> {
    lines: Vec<&'a str>,
    /// The variables in scope, the innermost last.
    variables: Vec<Variable>,
    /// The 1-based line of the first `todo!` in the current function.
    first_todo: Option<usize>,
    /// Whether code follows a `todo!` in any function.
    has_unreachable_code: bool,
    /// The indented code to insert before each 1-based line.
    insertions: BTreeMap<usize, String>,
}

impl Scanner<'_> {
    fn scan_function(&mut self, signature: &syn::Signature, body: &syn::Block) {
        let outer_variables = std::mem::take(&mut self.variables);
        let outer_todo = self.first_todo.take();
        self.visit_signature(signature);
        self.visit_block(body);

        let first_line = signature.fn_token.span.start().line;
        let opening_line = body.brace_token.span.open().start().line;
        let closing_line = body.brace_token.span.close().start().line;
        if let Some(todo) = self.first_todo {
            self.has_unreachable_code |= self.has_code_between(todo, closing_line);
        } else if opening_line < closing_line {
            // A stub's constructor and a task's placeholder have no `todo!`, but may ignore their parameters.
            self.variables.retain(|variable| !variable.is_used);
            self.insert_uses(opening_line + 1, &format!("{}    ", self.indent(first_line)));
        }

        self.variables = outer_variables;
        self.first_todo = outer_todo;
    }

    /// Returns whether the lines between two 1-based lines have anything but comments and closing braces.
    fn has_code_between(&self, first: usize, last: usize) -> bool {
        let between = self.lines[first..last].join("\n");
        tokens::read(&between).iter().any(|token| token.text != "}")
    }

    fn indent(&self, line: usize) -> &str {
        let line = self.lines[line - 1];
        &line[..line.len() - line.trim_start().len()]
    }

    /// Inserts a statement before `line` that borrows each variable in scope that could cause a warning.
    fn insert_uses(&mut self, line: usize, indent: &str) {
        let mut borrows = Vec::new();
        for (index, variable) in self.variables.iter().enumerate() {
            let is_shadowed = self.variables[index + 1..].iter().any(|inner| inner.name == variable.name);
            if is_shadowed {
                continue;
            }
            if variable.is_mutable {
                borrows.push(format!("&mut {}", variable.name));
            } else if !variable.is_used {
                borrows.push(format!("&{}", variable.name));
            }
        }

        let value = match borrows.as_slice() {
            [] => return,
            [only] => only.clone(),
            _ => format!("({})", borrows.join(", ")),
        };
        self.insertions.insert(line, format!("{indent}let _ = {value};"));
    }

    fn mark_used(&mut self, name: &str) {
        if let Some(variable) = self.variables.iter_mut().rfind(|variable| variable.name == name) {
            variable.is_used = true;
        }
    }

    /// Runs `scan`, and then forgets the variables that it has declared.
    fn in_scope(&mut self, scan: impl FnOnce(&mut Self)) {
        let outer = self.variables.len();
        scan(self);
        self.variables.truncate(outer);
    }

    /// Marks the variables that a macro's arguments or its format string mention.
    fn scan_arguments(&mut self, arguments: &str) {
        let tokens = tokens::read(arguments);
        for (index, token) in tokens.iter().enumerate() {
            let is_field = index > 0 && tokens[index - 1].text == ".";
            if !is_field {
                self.mark_used(&token.text);
            }
        }
        for placeholder in arguments.split('{').skip(1) {
            if let Some((name, _)) = placeholder.split_once(['}', ':']) {
                self.mark_used(name);
            }
        }
    }
}

impl Visit<'_> for Scanner<'_> {
    fn visit_item_fn(&mut self, function: &syn::ItemFn) {
        self.scan_function(&function.sig, &function.block);
    }

    fn visit_impl_item_fn(&mut self, function: &syn::ImplItemFn) {
        self.scan_function(&function.sig, &function.block);
    }

    fn visit_trait_item_fn(&mut self, function: &syn::TraitItemFn) {
        if let Some(body) = &function.default {
            self.scan_function(&function.sig, body);
        }
    }

    fn visit_receiver(&mut self, receiver: &syn::Receiver) {
        // An unused `self` causes no warning, but an unneeded `mut self` does.
        if receiver.mutability.is_some() {
            self.variables.push(Variable { name: "self".to_owned(), is_mutable: true, is_used: true });
        }
    }

    fn visit_pat_ident(&mut self, pattern: &syn::PatIdent) {
        let name = pattern.ident.to_string();
        // Other names are constants, variants such as `None`, or variables that may be unused.
        if name.starts_with(char::is_lowercase) {
            let is_mutable = pattern.mutability.is_some() && pattern.by_ref.is_none();
            self.variables.push(Variable { name, is_mutable, is_used: false });
        }
        visit::visit_pat_ident(self, pattern);
    }

    fn visit_expr_path(&mut self, expression: &syn::ExprPath) {
        if let Some(name) = expression.path.get_ident() {
            self.mark_used(&name.to_string());
        }
    }

    fn visit_macro(&mut self, call: &syn::Macro) {
        if !call.path.is_ident("todo") {
            self.scan_arguments(&call.tokens.to_string());
            return;
        }
        let line = call.path.span().start().line;
        self.first_todo.get_or_insert(line);
        if self.lines[line - 1].trim_start().starts_with("todo!") {
            let indent = self.indent(line).to_owned();
            self.insert_uses(line, &indent);
        }
    }

    // A pattern's variables come into scope only after the matched expression, so these methods visit it first.

    fn visit_local(&mut self, local: &syn::Local) {
        // A variable without a value cannot be borrowed.
        if let Some(value) = &local.init {
            self.visit_local_init(value);
            self.visit_pat(&local.pat);
        }
    }

    fn visit_expr_let(&mut self, expression: &syn::ExprLet) {
        self.visit_expr(&expression.expr);
        self.visit_pat(&expression.pat);
    }

    fn visit_expr_for_loop(&mut self, expression: &syn::ExprForLoop) {
        self.visit_expr(&expression.expr);
        self.in_scope(|scanner| {
            scanner.visit_pat(&expression.pat);
            scanner.visit_block(&expression.body);
        });
    }

    fn visit_expr_if(&mut self, expression: &syn::ExprIf) {
        self.in_scope(|scanner| {
            scanner.visit_expr(&expression.cond);
            scanner.visit_block(&expression.then_branch);
        });
        if let Some((_, else_branch)) = &expression.else_branch {
            self.visit_expr(else_branch);
        }
    }

    fn visit_expr_while(&mut self, expression: &syn::ExprWhile) {
        self.in_scope(|scanner| visit::visit_expr_while(scanner, expression));
    }

    fn visit_expr_closure(&mut self, closure: &syn::ExprClosure) {
        self.in_scope(|scanner| visit::visit_expr_closure(scanner, closure));
    }

    fn visit_arm(&mut self, arm: &syn::Arm) {
        self.in_scope(|scanner| visit::visit_arm(scanner, arm));
    }

    fn visit_block(&mut self, block: &syn::Block) {
        self.in_scope(|scanner| visit::visit_block(scanner, block));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Asserts that exactly the lines of `expected` that end with `// +` are inserted.
    #[track_caller]
    fn assert_inserted(expected: &str) {
        let original: String =
            expected.split_inclusive('\n').filter(|line| !line.ends_with("// +\n")).collect();
        let expected =
            expected.replace("#![allow(unreachable_code)] // +\n", ALLOW_UNREACHABLE).replace("// +", NOTE);
        assert_eq!(silence_warnings(&original), expected);
        assert_eq!(silence_warnings(&expected), expected);
    }

    #[test]
    fn only_unused_or_mutable_variables_in_scope_are_borrowed() {
        assert_inserted(
            "\
#![allow(unreachable_code)] // +
fn f(moved: String, ballot: u8, shown: u8, _ignored: u8) {
    let mut count = consume(moved);
    assert!(self.ballot > 0, \"{shown}\");
    if let Some(gone) = g() {}
    for item in g() {
        let _ = (&ballot, &mut count, &item); // +
        todo!(\"Part A: x\")
    }
    done();
}
",
        );
    }

    #[test]
    fn function_without_a_todo_borrows_only_its_ignored_parameters() {
        assert_inserted(
            "\
fn new(replicas: u8, mut used: u8) -> Client {
    let _ = &replicas; // +
    Client { used }
}
",
        );
    }
}
