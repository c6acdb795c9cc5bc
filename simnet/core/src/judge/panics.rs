//! A panic in a handler, as a broken rule.

use crate::monitor::Violation;
use std::any::Any;
use std::cell::{Cell, RefCell};
use std::panic;
use std::sync::Once;

thread_local! {
    /// Where the last panic of this thread was, while a run is guarded.
    static PLACE: RefCell<Option<String>> = const { RefCell::new(None) };
    /// Its text.
    #[cfg(feature = "async")]
    static TEXT: RefCell<Option<String>> = const { RefCell::new(None) };
    /// Whether only the catcher reports a panic of this thread.
    static QUIET: Cell<bool> = const { Cell::new(false) };
}

/// How the text of a `todo!` begins.
const UNWRITTEN: &str = "not yet implemented";

/// Remembers where panics happen. The previous hook is called as well, so none of its output is lost; but a `todo!` is reported in one line, since a
/// student meets it often and Rust's further lines add nothing.
#[doc(hidden)]
pub fn remember_places() {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let before = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            let place = info.location().map(|place| format!("{}:{}", place.file(), place.line()));
            let text = message(info.payload());
            match &place {
                _ if QUIET.get() => {}
                Some(place) if text.starts_with(UNWRITTEN) => eprintln!("{place}: {text}"),
                _ => before(info),
            }
            PLACE.set(place);
            #[cfg(feature = "async")]
            TEXT.set(Some(text));
        }));
    });
}

/// Runs code that may panic, and catches the panic without a message. The checked world tries a node with more inputs than any schedule brings it: a
/// panic there matters only if a schedule leads to it, and then the answer reports it.
pub(crate) fn quietly<T>(run: impl FnOnce() -> T) -> std::thread::Result<T> {
    QUIET.set(true);
    let ran = panic::catch_unwind(panic::AssertUnwindSafe(run));
    QUIET.set(false);
    ran
}

/// The text of the last panic of this thread since this was called before: a runtime may have caught it.
#[cfg(feature = "async")]
pub(crate) fn take_text() -> Option<String> {
    TEXT.take()
}

/// The text of a panic.
pub(crate) fn message(panic: &(dyn Any + Send)) -> String {
    match (panic.downcast_ref::<&str>(), panic.downcast_ref::<String>()) {
        (Some(text), _) => (*text).to_string(),
        (_, Some(text)) => text.clone(),
        _ => "a panic without a text".to_string(),
    }
}

/// The rule that a panic in a handler of `node` has broken.
#[doc(hidden)]
pub fn violation(node: &str, panic: &(dyn Any + Send)) -> Violation {
    blame(Some(node), panic)
}

/// The same, without a name for a process that a test runs alone.
pub(crate) fn blame(node: Option<&str>, panic: &(dyn Any + Send)) -> Violation {
    let text = message(panic);
    let place = PLACE.take().map(|place| format!(" ({place})")).unwrap_or_default();
    let on = |before: &str| node.map(|node| format!("{before} on {node}")).unwrap_or_default();
    if text.starts_with(UNWRITTEN) {
        return Violation::new(text, "a solution", format!("`todo!`{}{place}", on("")));
    }
    // An assertion of the paper's invariant reads "rule: state observed".
    let rule = match text.split_once(": ") {
        Some((rule, _)) if !rule.contains('\n') && !rule.contains('`') => rule.to_string(),
        _ => "a process never panics".to_string(),
    };
    Violation::new(rule, "the assertion holds", format!("{text}{}{place}", on(",")))
}
