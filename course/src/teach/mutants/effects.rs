//! Estimates what a statement reads and writes, so that no mutant swaps two independent statements.
//!
//! The analysis sees names, not types. It assumes that an unknown method modifies its receiver and its
//! arguments. It ignores panics and interior mutability, and leaves aliasing to the borrow checker.

use std::collections::{BTreeMap, BTreeSet};
use syn::spanned::Spanned;
use syn::visit::{self, Visit};
use syn::{BinOp, Expr, ExprMethodCall, Member, Pat, Stmt};

/// A variable followed by field names, such as `self.log.base`.
type Place = Vec<String>;

/// Common methods of the standard library that do not modify a variable on which they are called.
const READ_ONLY_METHODS: &str = "abs_diff as_ref as_slice back checked_sub clone cloned contains contains_key \
    copied first front get into is_empty is_none is_none_or is_some is_some_and iter keys last len max min \
    range saturating_add saturating_sub to_owned to_vec unwrap_or values";

/// What a statement or a method does.
#[derive(Clone, Default, PartialEq)]
pub struct Effects {
    reads: BTreeSet<Place>,
    writes: BTreeSet<Place>,
    /// The source text of each `return`, `break`, `continue` and `?`.
    exits: BTreeSet<String>,
}

impl Effects {
    /// Returns whether nothing is modified, and control always reaches the next statement.
    pub fn is_pure(&self) -> bool {
        self.writes.is_empty() && self.exits.is_empty()
    }

    /// Returns whether two adjacent statements have the same result in either order.
    pub fn commutes_with(&self, other: &Effects) -> bool {
        !self.affects(other) && !other.affects(self)
    }

    /// Returns whether running this statement first can change what `other` does.
    fn affects(&self, other: &Effects) -> bool {
        // An early exit skips `other`. That is harmless if `other` does nothing, or only takes the same exits.
        let has_only_same_exits = other.writes.is_empty() && self.exits == other.exits;
        let is_safe_to_skip = other.is_pure() || has_only_same_exits;
        if !self.exits.is_empty() && !is_safe_to_skip {
            return true;
        }
        self.writes.iter().any(|written| other.uses(written))
    }

    /// Returns whether `place` overlaps a place that is read or written.
    fn uses(&self, place: &[String]) -> bool {
        self.reads.union(&self.writes).any(|used| used.starts_with(place) || place.starts_with(used))
    }
}

/// The effects of a lab's own methods on `self` and `ctx`. Methods with the same name share an entry.
#[derive(Default, PartialEq)]
pub struct Methods(BTreeMap<String, Effects>);

impl Methods {
    /// Analyzes all methods in `files`, including the methods that they call.
    pub fn new<'a>(files: impl Iterator<Item = &'a syn::File>) -> Self {
        let mut definitions = Definitions(Vec::new());
        for file in files {
            definitions.visit_file(file);
        }
        let names = definitions.0.iter().map(|method| (method.sig.ident.to_string(), Effects::default()));
        let mut known = Methods(names.collect());
        loop {
            let mut next = Methods(known.0.clone());
            for method in &definitions.0 {
                let found = known.analyze(|visitor| visitor.visit_block(&method.block));
                let is_shared = |place: &Place| place[0] == "self" || place[0] == "ctx";
                let entry = next.0.entry(method.sig.ident.to_string()).or_default();
                entry.reads.extend(found.reads.into_iter().filter(is_shared));
                entry.writes.extend(found.writes.into_iter().filter(is_shared));
            }
            if next == known {
                return known;
            }
            known = next;
        }
    }

    /// Returns the effects of a statement.
    pub fn of_statement(&self, statement: &Stmt) -> Effects {
        self.analyze(|visitor| visitor.visit_stmt(statement))
    }

    /// Returns the effects of an expression.
    pub fn of_expression(&self, expression: &Expr) -> Effects {
        self.analyze(|visitor| visitor.visit_expr(expression))
    }

    fn analyze(&self, visit: impl FnOnce(&mut Visitor)) -> Effects {
        let mut visitor = Visitor { methods: self, effects: Effects::default() };
        visit(&mut visitor);
        visitor.effects
    }
}

struct Definitions<'a>(Vec<&'a syn::ImplItemFn>);

impl<'a> Visit<'a> for Definitions<'a> {
    fn visit_impl_item_fn(&mut self, method: &'a syn::ImplItemFn) {
        self.0.push(method);
    }
}

/// Returns whether `user` mentions a variable that the `let` statement `binder` declares.
pub fn uses_binding(binder: &Stmt, user: &Stmt) -> bool {
    struct Names(Vec<String>);
    impl Visit<'_> for Names {
        fn visit_pat(&mut self, pattern: &Pat) {
            if let Pat::Ident(name) = pattern {
                self.0.push(name.ident.to_string());
            }
            visit::visit_pat(self, pattern);
        }
    }
    let Stmt::Local(local) = binder else { return false };
    let mut names = Names(Vec::new());
    names.visit_pat(&local.pat);
    let effects = Methods::default().of_statement(user);
    effects.reads.union(&effects.writes).any(|place| names.0.contains(&place[0]))
}

/// Returns the place that an expression names, if it names one. Constants and enum variants are not places.
fn place(expression: &Expr) -> Option<Place> {
    match expression {
        Expr::Path(path) => {
            let name = path.path.get_ident()?.to_string();
            if name.starts_with(char::is_uppercase) { None } else { Some(vec![name]) }
        }
        Expr::Field(field) => {
            let name = match &field.member {
                Member::Named(name) => name.to_string(),
                Member::Unnamed(index) => index.index.to_string(),
            };
            Some([place(&field.base)?, vec![name]].concat())
        }
        Expr::Paren(inner) => place(&inner.expr),
        Expr::Unary(unary) if matches!(unary.op, syn::UnOp::Deref(_)) => place(&unary.expr),
        _ => None,
    }
}

fn source(node: &impl Spanned) -> String {
    node.span().source_text().unwrap_or_default()
}

/// Returns whether `op` is an operator such as `+=`.
fn is_compound_assignment(op: &BinOp) -> bool {
    source(op).ends_with('=') && !matches!(op, BinOp::Eq(_) | BinOp::Ne(_) | BinOp::Le(_) | BinOp::Ge(_))
}

struct Visitor<'a> {
    methods: &'a Methods,
    effects: Effects,
}

impl Visitor<'_> {
    fn write(&mut self, target: &Expr) {
        match target {
            Expr::Tuple(tuple) => {
                for element in tuple.elems.iter() {
                    self.write(element);
                }
            }
            Expr::Index(index) => self.write(&index.expr),
            Expr::Field(field) if place(target).is_none() => self.write(&field.base),
            _ => {
                if let Some(written) = place(target) {
                    self.effects.writes.insert(written);
                }
            }
        }
        self.visit_expr(target);
    }

    /// Visits the argument of a call. A variable may hold a mutable reference, so it counts as modified.
    fn pass(&mut self, argument: &Expr) {
        if matches!(argument, Expr::Path(_)) { self.write(argument) } else { self.visit_expr(argument) }
    }

    /// Records a call of a method of simnet's `Context`, whose timers, messages and outputs are independent.
    fn call_context(&mut self, call: &ExprMethodCall) {
        let part = |name: &str| vec!["ctx".to_owned(), name.to_owned()];
        let name = call.method.to_string();
        let written = match &*name {
            "me" | "now" | "steady" => None,
            "send" | "broadcast" => Some(part("network")),
            "output" | "storage" => Some(part(&name)),
            "set_timer" | "cancel_timer" => {
                let mut timers = part("timers");
                // A timer that is named by an enum variant or a constant is independent of the others.
                if let Some(timer) = call.args.first()
                    && matches!(timer, Expr::Path(_))
                    && place(timer).is_none()
                {
                    timers.push(source(timer));
                }
                Some(timers)
            }
            _ if name.starts_with("random") => Some(part("random")),
            _ => Some(vec!["ctx".to_owned()]),
        };
        // A message or an output waits for the syncs that precede it.
        if matches!(&*name, "send" | "broadcast" | "output") {
            self.effects.reads.insert(part("storage"));
        }
        if let Some(written) = written {
            self.effects.writes.insert(written);
        }
        for argument in call.args.iter() {
            self.visit_expr(argument);
        }
    }

    fn call_method(&mut self, call: &ExprMethodCall) {
        let name = call.method.to_string();
        let receiver = place(&call.receiver).unwrap_or_default();
        let own = self.methods.0.get(&name);
        if receiver == ["ctx"] {
            self.call_context(call);
            return;
        }
        if receiver == ["self"]
            && let Some(own) = own
        {
            self.effects.reads.extend(own.reads.iter().cloned());
            self.effects.writes.extend(own.writes.iter().cloned());
            for arg in &call.args {
                if source(arg) != "ctx" {
                    self.pass(arg);
                }
            }
            return;
        }

        let is_read_only = match own {
            Some(own) => own.writes.is_empty(),
            None => READ_ONLY_METHODS.split(' ').any(|known| known == name),
        };
        if is_read_only {
            visit::visit_expr_method_call(self, call);
        } else {
            self.write(&call.receiver);
            for argument in call.args.iter() {
                self.pass(argument);
            }
        }
    }
}

impl Visit<'_> for Visitor<'_> {
    fn visit_expr(&mut self, expression: &Expr) {
        if let Some(place) = place(expression) {
            self.effects.reads.insert(place);
            return;
        }

        match expression {
            Expr::MethodCall(call) => return self.call_method(call),
            Expr::Assign(assign) => self.write(&assign.left),
            Expr::Binary(binary) if is_compound_assignment(&binary.op) => self.write(&binary.left),
            Expr::Reference(reference) if reference.mutability.is_some() => self.write(&reference.expr),
            Expr::Call(call) => {
                let function = source(&call.func);
                let name = function.rsplit("::").next().unwrap_or_default();
                if !name.starts_with(char::is_uppercase) {
                    for argument in call.args.iter() {
                        self.pass(argument);
                    }
                }
            }
            Expr::Return(_) | Expr::Break(_) | Expr::Continue(_) | Expr::Try(_) => {
                self.effects.exits.insert(source(expression));
            }
            _ => {}
        }
        visit::visit_expr(self, expression);
    }

    fn visit_macro(&mut self, call: &syn::Macro) {
        let is_read_only = ["matches", "format", "vec", "assert"].iter().any(|name| call.path.is_ident(name));
        let places = if is_read_only { &mut self.effects.reads } else { &mut self.effects.writes };
        let text = call.tokens.to_string();
        places
            .extend(text.split(|c: char| !c.is_alphanumeric() && c != '_').map(|word| vec![word.to_owned()]));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn commute(statements: &str) -> bool {
        let file: syn::File = syn::parse_str(
            "impl A {
                fn save(&self, ctx: &mut Ctx) { ctx.storage().write(KEY, &self.term); }
                fn step(&mut self, ctx: &mut Ctx) { self.count += 1; self.save(ctx); }
            }",
        )
        .unwrap();
        let methods = Methods::new([&file].into_iter());
        let block: syn::Block = syn::parse_str(&format!("{{ {statements} }}")).unwrap();
        methods.of_statement(&block.stmts[0]).commutes_with(&methods.of_statement(&block.stmts[1]))
    }

    #[test]
    fn independent_statements_commute() {
        for statements in [
            "let a = self.x.len(); let b = self.x.get(k);",
            "self.a = Some(x); self.b = x + 1;",
            "self.other = 1; self.step(ctx);",
            "ctx.send(to, m); ctx.set_timer(Timer::A, d);",
            "ctx.cancel_timer(Timer::A); ctx.set_timer(Timer::B, d);",
            "if a { return; } if b { return; }",
        ] {
            assert!(commute(statements), "{statements}");
        }
    }

    #[test]
    fn dependent_statements_do_not_commute() {
        for statements in [
            "self.a += 1; self.b = self.a;",
            "self.a.b = 1; let c = self.a.clone();",
            "self.a[i].b = 1; let c = self.a.len();",
            "self.term = 1; self.step(ctx);",
            "self.save(ctx); ctx.send(to, m);",
            "storage.write(A, a); storage.write(B, b);",
            "ctx.cancel_timer(timer); ctx.set_timer(Timer::B, d);",
            "if a { return; } self.b = 1;",
            "if a { return 1; } if b { return 2; }",
            "unknown(lead); let a = lead.first;",
        ] {
            assert!(!commute(statements), "{statements}");
        }
    }
}
