//! The functions that start a thread or a process, and the one that counts the cores for them.

use super::ask;
use crate::{Handler, Resource, set_handler};
use libc::{c_char, c_int, c_void, cpu_set_t, pid_t, pthread_attr_t, pthread_t, size_t};

/// The function of a thread. It may unwind, because `pthread_exit` does.
type Main = unsafe extern "C-unwind" fn(*mut c_void) -> *mut c_void;

/// What a new thread with a handler needs to start.
#[derive(Clone, Copy)]
struct Start {
    handler: &'static dyn Handler,
    main: Main,
    argument: *mut c_void,
}

/// Sets the handler of a new thread, and runs its function.
///
/// # Safety
/// `start` must come from `Box::<Start>::into_raw`, and must not be used again.
unsafe extern "C-unwind" fn run_with_handler(start: *mut c_void) -> *mut c_void {
    // SAFETY: This thread owns the box.
    let Start { handler, main, argument } = *unsafe { Box::from_raw(start.cast::<Start>()) };
    set_handler(Some(handler));
    // SAFETY: The caller of `pthread_create` asked for this call. No local variable has a destructor that
    // `pthread_exit` could skip.
    let result = unsafe { main(argument) };
    // The handler stays set, because the destructors of thread-local variables have yet to run.
    ask(|handler| handler.after_thread());
    result
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_create(
    thread: *mut pthread_t,
    attributes: *const pthread_attr_t,
    main: Main,
    argument: *mut c_void,
) -> c_int {
    type Real = unsafe extern "C" fn(*mut pthread_t, *const pthread_attr_t, Main, *mut c_void) -> c_int;

    let Some(handler) = ask(|handler| handler.before_new_thread()).flatten() else {
        // SAFETY: The signature is that of the C function, and the arguments are the caller's.
        return unsafe { call_real!(pthread_create(thread, attributes, main, argument) as Real) };
    };
    let start = Box::into_raw(Box::new(Start { handler, main, argument }));
    // SAFETY: The signature is that of the C function, and `start` is what `run_with_handler` requires.
    let error =
        unsafe { call_real!(pthread_create(thread, attributes, run_with_handler, start.cast()) as Real) };
    if error != 0 {
        // SAFETY: No thread has started, so this one still owns the box.
        drop(unsafe { Box::from_raw(start) });
        handler.after_thread();
    }
    error
}

fn report_process() {
    ask(|handler| handler.before_use(Resource::Process));
}

replace! {
    fn sched_getaffinity(thread: pid_t, length: size_t, cores: *mut cpu_set_t) -> c_int {
        if length > 0 && !cores.is_null() && ask(|handler| handler.has_one_core()) == Some(true) {
            // SAFETY: By the contract, the set has `length` writable bytes.
            unsafe {
                cores.cast::<u8>().write_bytes(0, length);
                cores.cast::<u8>().write(1);
            }
            return 0;
        }
    }

    fn fork() -> pid_t {
        report_process();
    }

    fn posix_spawnp(
        child: *mut pid_t,
        program: *const c_char,
        actions: *const c_void,
        attributes: *const c_void,
        arguments: *const *mut c_char,
        environment: *const *mut c_char
    ) -> c_int {
        report_process();
    }
}
