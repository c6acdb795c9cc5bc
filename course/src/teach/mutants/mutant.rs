//! Finds the mutants of a lab: small changes to its tasks, each of which a test should detect.

use super::confusions;
use super::effects::{self, Methods};
use crate::teach::starter::regions::{self, Region};
use anyhow::{Context, Result, anyhow};
use std::collections::BTreeMap;
use std::ops::Range;
use syn::spanned::Spanned;
use syn::visit::{self, Visit};
use syn::{BinOp, Expr, Stmt};

/// One change to one function.
#[derive(Clone, Debug)]
pub struct Mutant {
    /// The path of the file, relative to the lab's `src` directory.
    pub file: String,
    /// The 1-based line at which the change starts.
    pub line: usize,
    /// The 1-based line at which the change ends.
    pub last_line: usize,
    /// The name of the changed function.
    pub function: String,
    /// What the change does.
    pub kind: Kind,
    /// Whether the code is in a whole-file task, and so is only one of many correct designs.
    pub is_open_design: bool,
    /// The ID of the part whose region contains the code, such as `b`. Only [`in_tasks`] sets it, and not for a
    /// whole-file task.
    pub part: Option<String>,
    /// A description that quotes the code. [`in_tasks`] makes it unique within the function.
    pub change: String,
    /// The bytes of the function's body in the file, including its braces.
    pub body: Range<usize>,
    /// The bytes of the file that are replaced.
    pub range: Range<usize>,
    /// The code that replaces `range`.
    pub replacement: String,
    /// How the unchanged code reports that the change could have made a difference.
    pub probe: Probe,
    /// The bytes of the file that `probe` encloses.
    pub probed: Range<usize>,
}

/// The ways in which code is changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A statement, or the expression of a `match` arm, is deleted.
    Delete,
    /// A clause of a condition is replaced by `true` or `false`.
    DropClause,
    /// Two adjacent statements are swapped.
    Swap,
    /// An operator or a method is replaced by one that students confuse with it.
    Replace,
}

/// The code to insert before and after some of the original code. In it, `PROBE` stands for a call that reports the
/// mutant and returns `false`.
pub type Probe = (&'static str, &'static str);

const BEFORE_STATEMENT: Probe = ("PROBE; ", "");
const BEFORE_EXPRESSION: Probe = ("{ PROBE; ", " }");
const BEFORE_CLAUSE: Probe = ("(PROBE || ", ")");
const IF_FALSE: Probe = ("(", " || PROBE)");
const IF_TRUE: Probe = ("(", " && !PROBE)");
/// Unlike a block, the tuple keeps the temporaries of the call alive.
const BEFORE_CALL: Probe = ("((PROBE, ", ").1)");
/// Encloses the left operand of a comparison.
const IF_EQUAL: Probe = ("crate::course_mutant::Operand(&(", "), || PROBE)");

/// The maximum number of characters of code that a description quotes.
const MAX_QUOTE_LENGTH: usize = 60;

impl Mutant {
    /// Returns the name under which `equivalent.toml` lists the mutant. Edits to other code do not change it.
    pub fn name(&self) -> String {
        format!("{}, {}: {}", self.file, self.function, self.change)
    }

    /// Returns a short form of the name for the command line: its 32-bit FNV-1a hash.
    pub fn id(&self) -> String {
        let step = |hash: u32, byte: u8| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
        format!("{:08x}", self.name().bytes().fold(0x811c_9dc5, step))
    }

    fn is_inside(&self, region: &Region) -> bool {
        region.begin < self.line && self.last_line < region.end
    }
}

/// Returns the mutants in the tasks of a lab's source files, which are given as pairs of a path and its text.
/// The mutants of one function are adjacent.
pub fn in_tasks(sources: &[(&str, &str)]) -> Result<Vec<Mutant>> {
    let mut task_regions = BTreeMap::new();
    for &(file, text) in sources {
        let regions = regions::read(text).map_err(|errors| anyhow!("{file}, {}", errors[0]))?;
        if !regions::is_all_solution(text) {
            task_regions.insert(file, regions);
        }
    }

    let mut mutants = Vec::new();
    for mut mutant in in_files(sources)? {
        match task_regions.get(mutant.file.as_str()) {
            // The whole file is a solution.
            None => mutant.is_open_design = true,
            Some(regions) => {
                let Some(region) = regions.iter().find(|region| mutant.is_inside(region)) else { continue };
                mutant.part = Some(region.part.clone());
            }
        }
        mutants.push(mutant);
    }
    number_duplicates(&mut mutants);
    Ok(mutants)
}

/// Returns the mutants of all functions in `sources` except unit tests, regardless of any region markers.
pub fn in_files(sources: &[(&str, &str)]) -> Result<Vec<Mutant>> {
    let mut parsed: Vec<syn::File> = Vec::new();
    for (file, text) in sources {
        parsed.push(syn::parse_str(text).with_context(|| format!("cannot parse {file}"))?);
    }
    let methods = Methods::new(parsed.iter());

    let mut mutants = Vec::new();
    for (&(file, text), syntax) in sources.iter().zip(&parsed) {
        let mut finder = Finder { file, text, methods: &methods, function: None, found: Vec::new() };
        finder.visit_file(syntax);
        mutants.extend(finder.found);
    }
    Ok(mutants)
}

/// Appends a number to each description that an earlier mutant of the same function has too.
fn number_duplicates(mutants: &mut [Mutant]) {
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for mutant in mutants {
        let count = counts.entry(mutant.name()).or_default();
        *count += 1;
        if *count > 1 {
            mutant.change += &format!(" ({count})");
        }
    }
}

struct Finder<'a> {
    file: &'a str,
    text: &'a str,
    methods: &'a Methods,
    /// The name and the body of the function that is being visited.
    function: Option<(String, Range<usize>)>,
    found: Vec<Mutant>,
}

fn bytes(node: &impl Spanned) -> Range<usize> {
    node.span().byte_range()
}

/// Collects the clauses of a chain of `&&` (if `is_and`) or of `||`.
fn clauses<'a>(expression: &'a Expr, is_and: bool, found: &mut Vec<&'a Expr>) {
    match expression {
        Expr::Binary(binary)
            if matches!((&binary.op, is_and), (BinOp::And(_), true) | (BinOp::Or(_), false)) =>
        {
            clauses(&binary.left, is_and, found);
            clauses(&binary.right, is_and, found);
        }
        _ => found.push(expression),
    }
}

fn is_chain(expression: &Expr) -> bool {
    matches!(expression, Expr::Binary(binary) if matches!(binary.op, BinOp::And(_) | BinOp::Or(_)))
}

fn is_exit(statement: &Stmt) -> bool {
    matches!(statement, Stmt::Expr(Expr::Return(_) | Expr::Break(_) | Expr::Continue(_), _))
}

/// Returns whether a statement may be deleted or moved. Macros are excluded because they are mostly assertions,
/// which do nothing in correct code.
fn is_mutable(statement: &Stmt) -> bool {
    match statement {
        Stmt::Local(_) | Stmt::Expr(_, Some(_)) => true,
        Stmt::Expr(expression, None) => {
            matches!(expression, Expr::If(_) | Expr::Match(_) | Expr::ForLoop(_) | Expr::While(_))
        }
        Stmt::Item(_) | Stmt::Macro(_) => false,
    }
}

/// Returns whether deleting a statement would duplicate the deletion of the only statement inside it.
fn wraps_one_statement(expression: &Expr) -> bool {
    let body = match expression {
        Expr::If(branch) if branch.else_branch.is_none() => &branch.then_branch,
        Expr::ForLoop(repeat) => &repeat.body,
        _ => return false,
    };
    body.stmts.len() == 1
}

impl Finder<'_> {
    /// Quotes code on one line, without comments.
    fn quote(&self, node: &impl Spanned) -> String {
        let lines = self.text[bytes(node)].lines().map(|line| line.split("//").next().unwrap_or_default());
        let code = lines.flat_map(str::split_whitespace).collect::<Vec<_>>().join(" ");
        let shown: String = code.trim_end_matches(';').chars().take(MAX_QUOTE_LENGTH).collect();
        format!("`{shown}{}`", if code.trim_end_matches(';') == shown { "" } else { "…" })
    }

    /// Adds a mutant whose probe encloses `range`, and returns it. Adds nothing if `range` is outside a function.
    fn add(
        &mut self,
        kind: Kind,
        range: Range<usize>,
        replacement: &str,
        change: String,
        probe: Probe,
    ) -> Option<&mut Mutant> {
        let (function, body) = self.function.clone()?;
        let line = self.text[..range.start].matches('\n').count() + 1;
        self.found.push(Mutant {
            file: self.file.to_owned(),
            line,
            last_line: line + self.text[range.clone()].matches('\n').count(),
            function,
            kind,
            is_open_design: false,
            part: None,
            change,
            body,
            probed: range.clone(),
            range,
            replacement: replacement.to_owned(),
            probe,
        });
        self.found.last_mut()
    }

    fn delete(&mut self, node: &impl Spanned, replacement: &str, probe: Probe) {
        self.add(Kind::Delete, bytes(node), replacement, format!("delete {}", self.quote(node)), probe);
    }

    /// Replaces a clause with `neutral`, the value with which the other clauses decide.
    fn drop_clause(&mut self, clause: &Expr, neutral: bool) {
        if matches!(clause, Expr::Let(_)) {
            return;
        }
        let probe = match (self.methods.of_expression(clause).is_pure(), neutral) {
            (false, _) => BEFORE_CLAUSE,
            (true, true) => IF_FALSE,
            (true, false) => IF_TRUE,
        };
        let change = format!("drop {}", self.quote(clause));
        self.add(Kind::DropClause, bytes(clause), &neutral.to_string(), change, probe);
    }

    fn swap(&mut self, first: &Stmt, second: &Stmt) {
        // Moving an exit up is the same as deleting the statement before it.
        if !is_mutable(first)
            || !is_mutable(second)
            || is_exit(second)
            || effects::uses_binding(first, second)
            || self.methods.of_statement(first).commutes_with(&self.methods.of_statement(second))
        {
            return;
        }
        let swapped = format!("{}; {}", &self.text[bytes(second)], &self.text[bytes(first)]);
        let description = format!("swap {} and {}", self.quote(first), self.quote(second));
        self.add(Kind::Swap, bytes(first).start..bytes(second).end, &swapped, description, BEFORE_STATEMENT);
    }

    /// Replaces `token`, which is an operator or a name in `expression`, with `new`.
    fn replace_token(
        &mut self,
        expression: &impl Spanned,
        token: &impl Spanned,
        new: &str,
        probe: Probe,
        probed: Range<usize>,
    ) {
        let change = format!("replace {} with `{new}` in {}", self.quote(token), self.quote(expression));
        if let Some(mutant) = self.add(Kind::Replace, bytes(token), new, change, probe) {
            mutant.probed = probed;
        }
    }

    /// Replaces a call such as `a.wrapping_add(b)` with `a + b`.
    fn use_plain_operator(&mut self, call: &syn::ExprMethodCall, operator: &str) {
        let Some(argument) = call.args.first() else { return };
        let plain =
            format!("({} {operator} ({}))", &self.text[bytes(&call.receiver)], &self.text[bytes(argument)]);
        let change = format!("replace `{}` with `{operator}` in {}", call.method, self.quote(call));
        self.add(Kind::Replace, bytes(call), &plain, change, BEFORE_CALL);
    }

    fn visit_function(&mut self, signature: &syn::Signature, body: &syn::Block) {
        // A `const fn` cannot read the switch, and a nested function is copied with the one around it.
        if signature.constness.is_none() && self.function.is_none() {
            self.function = Some((signature.ident.to_string(), bytes(body)));
            self.visit_block(body);
            self.function = None;
        }
    }
}

// Each method adds the mutants of a node before those of its children, so that their probes nest correctly.
impl Visit<'_> for Finder<'_> {
    fn visit_item_mod(&mut self, module: &syn::ItemMod) {
        let is_for_tests =
            module.attrs.iter().any(|attribute| &self.text[bytes(attribute)] == "#[cfg(test)]");
        if !is_for_tests {
            visit::visit_item_mod(self, module);
        }
    }

    fn visit_item_fn(&mut self, function: &syn::ItemFn) {
        self.visit_function(&function.sig, &function.block);
    }

    fn visit_impl_item_fn(&mut self, function: &syn::ImplItemFn) {
        self.visit_function(&function.sig, &function.block);
    }

    fn visit_block(&mut self, block: &syn::Block) {
        for (index, statement) in block.stmts.iter().enumerate() {
            if let Stmt::Expr(expression, _) = statement
                && is_mutable(statement)
                && !wraps_one_statement(expression)
            {
                self.delete(statement, "", BEFORE_STATEMENT);
            }
            if let Some(next) = block.stmts.get(index + 1) {
                self.swap(statement, next);
            }
            self.visit_stmt(statement);
        }
    }

    fn visit_arm(&mut self, arm: &syn::Arm) {
        if let syn::Pat::Guard(guarded) = &arm.pat
            && !is_chain(&guarded.guard)
        {
            self.drop_clause(&guarded.guard, true);
        }
        if !matches!(*arm.body, Expr::Block(_) | Expr::Macro(_))
            && !self.methods.of_expression(&arm.body).is_pure()
        {
            self.delete(&arm.body, "{}", BEFORE_EXPRESSION);
        }
        visit::visit_arm(self, arm);
    }

    fn visit_expr_if(&mut self, branch: &syn::ExprIf) {
        // Without its only clause, an early exit would always be taken, which any test notices.
        if !is_chain(&branch.cond) && !branch.then_branch.stmts.last().is_some_and(is_exit) {
            self.drop_clause(&branch.cond, true);
        }
        visit::visit_expr_if(self, branch);
    }

    fn visit_expr_call(&mut self, call: &syn::ExprCall) {
        if let Expr::Path(function) = &*call.func
            && let Some(name) = function.path.segments.last()
            && let Some(opposite) = confusions::opposite(&name.ident.to_string())
        {
            self.replace_token(call, &name.ident, opposite, BEFORE_CALL, bytes(call));
        }
        visit::visit_expr_call(self, call);
    }

    fn visit_expr_method_call(&mut self, call: &syn::ExprMethodCall) {
        let name = call.method.to_string();
        if let Some(opposite) = confusions::opposite(&name) {
            self.replace_token(call, &call.method, opposite, BEFORE_CALL, bytes(call));
        } else if let Some(operator) = confusions::plain_operator(&name) {
            self.use_plain_operator(call, operator);
        }
        visit::visit_expr_method_call(self, call);
    }

    fn visit_expr_binary(&mut self, binary: &syn::ExprBinary) {
        if let Some(operator) = confusions::other_boundary(&binary.op) {
            self.replace_token(binary, &binary.op, operator, IF_EQUAL, bytes(&binary.left));
        }

        let is_and = match binary.op {
            BinOp::And(_) => true,
            BinOp::Or(_) => false,
            _ => return visit::visit_expr_binary(self, binary),
        };
        let mut found = Vec::new();
        clauses(&binary.left, is_and, &mut found);
        clauses(&binary.right, is_and, &mut found);
        for clause in found {
            self.drop_clause(clause, is_and);
            self.visit_expr(clause);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn source(region: &str) -> String {
        format!(
            "fn f() {{\n  before(x);\n  // solution: begin — Part A: f\n{region}\n  // solution: end\n  after(x);\n}}"
        )
    }

    fn mutants(region: &str) -> Vec<Mutant> {
        in_tasks(&[("a.rs", &source(region))]).unwrap()
    }

    /// Returns the code of each mutant of an expression that fits on one line.
    fn mutated(expression: &str) -> Vec<String> {
        let mut results = Vec::new();
        for mutant in mutants(expression) {
            let mut text = source(expression);
            text.replace_range(mutant.range, &mutant.replacement);
            results.push(text.lines().nth(mutant.line - 1).unwrap().to_owned());
        }
        results
    }

    fn changes(region: &str) -> Vec<String> {
        mutants(region).into_iter().map(|mutant| mutant.change).collect()
    }

    #[test]
    fn statements_of_a_region_are_deleted_and_swapped() {
        assert_eq!(
            changes("let a = 1; x.push(a); x.pop(); y = 2; y = 2; assert!(y > 0);"),
            [
                "delete `x.push(a)`",
                "swap `x.push(a)` and `x.pop()`",
                "delete `x.pop()`",
                "delete `y = 2`",
                "swap `y = 2` and `y = 2`",
                "delete `y = 2` (2)"
            ]
        );
    }

    #[test]
    fn clauses_are_dropped_from_let_chains_guards_and_nested_conditions() {
        assert_eq!(
            changes("if let Some(a) = b && c && (d || e) { return; }"),
            ["drop `c`", "drop `(d || e)`", "drop `d`", "drop `e`", "delete `return`"]
        );
        assert_eq!(
            changes("let a = match b { 1 if c => x.pop(), _ => None };"),
            ["drop `c`", "delete `x.pop()`"]
        );
    }

    #[test]
    fn comparison_changes_its_result_for_equal_operands() {
        assert_eq!(mutated("let x = a < b;"), ["let x = a <= b;"]);
        assert_eq!(mutated("let x = a <= b;"), ["let x = a < b;"]);
        assert_eq!(mutated("let x = a > b;"), ["let x = a >= b;"]);
        assert_eq!(mutated("let x = a >= b;"), ["let x = a > b;"]);
        assert!(mutated("let x: Vec<u8> = f::<u8>(a == b, a << b);").is_empty());
        assert_eq!(changes("let x = a < b;"), ["replace `<` with `<=` in `a < b`"]);
    }

    #[test]
    fn minimum_and_maximum_replace_each_other() {
        assert_eq!(
            mutated("let x = a.min(b).max(c);"),
            ["let x = a.min(b).min(c);", "let x = a.max(b).max(c);"]
        );
        assert_eq!(mutated("let x = a.max_by(f);"), ["let x = a.min_by(f);"]);
        assert_eq!(mutated("let x = a.min_by_key(f);"), ["let x = a.max_by_key(f);"]);
        assert_eq!(mutated("let x = cmp::min(a, b);"), ["let x = cmp::max(a, b);"]);
    }

    #[test]
    fn first_and_last_replace_each_other() {
        assert_eq!(mutated("let x = a.first();"), ["let x = a.last();"]);
        assert_eq!(mutated("let x = a.pop_last();"), ["let x = a.pop_first();"]);
        assert_eq!(mutated("let x = a.first_key_value();"), ["let x = a.last_key_value();"]);
        assert_eq!(mutated("let x = a.pop_front();"), ["let x = a.pop_back();"]);
        assert!(mutated("let x = a.back_off(b.first);").is_empty());
    }

    #[test]
    fn wrapping_and_saturating_arithmetic_becomes_plain() {
        assert_eq!(mutated("let x = a.wrapping_add(1).f();"), ["let x = (a + (1)).f();"]);
        assert_eq!(mutated("let x = a.saturating_sub(b + c);"), ["let x = (a - (b + c));"]);
        assert_eq!(
            changes("let x = a.saturating_mul(b);"),
            ["replace `saturating_mul` with `*` in `a.saturating_mul(b)`"]
        );
    }

    #[test]
    fn mutant_has_the_part_of_its_region() {
        let text = source("x = 1;") + "\n" + &source("y = 1;").replace("Part A", "Part C");
        let found = in_tasks(&[("a.rs", &text)]).unwrap();
        let parts: Vec<_> = found.iter().map(|mutant| mutant.part.as_deref()).collect();
        assert_eq!(parts, [Some("a"), Some("c")]);
    }

    #[test]
    fn whole_file_tasks_are_mutated_without_their_unit_tests() {
        let code = "fn f() { x.pop(); }\n#[cfg(test)]\nmod tests { fn g() { y.pop(); } }\n";
        let task = format!("// solution: file — Part A: design\n{code}");
        let module = format!("// solution: omit\n{code}");
        let found = in_tasks(&[("a.rs", &task), ("a/b.rs", &module), ("provided.rs", code)]).unwrap();
        let names: Vec<String> = found.iter().map(Mutant::name).collect();
        assert_eq!(names, ["a.rs, f: delete `x.pop()`", "a/b.rs, f: delete `x.pop()`"]);
        assert!(found.iter().all(|mutant| mutant.is_open_design));
    }

    #[test]
    fn id_is_independent_of_position_layout_and_comments() {
        let id = |region: &str| mutants(region).pop().unwrap().id();
        assert_eq!(id("x.push(1, 2);"), id("y = 1;\n\nx.push(1, // One.\n  2);"));
        assert_ne!(id("x.push(1, 2);"), id("x.push(1, 3);"));
    }
}
