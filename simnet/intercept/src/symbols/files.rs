//! The functions through which `std::fs` uses a path. They only inform the handler.

use super::ask;
use crate::Resource;
use libc::{DIR, O_CREAT, O_TMPFILE, c_char, c_int, c_uint, c_void, gid_t, mode_t, size_t, ssize_t, uid_t};
use std::ffi::CStr;

/// Informs the handler that `path` is about to be used.
///
/// # Safety
/// `path` must be null or a C string.
unsafe fn report(path: *const c_char) {
    if path.is_null() {
        return;
    }
    ask(|handler| {
        // SAFETY: The pointer is a C string.
        let path = unsafe { CStr::from_ptr(path) }.to_string_lossy();
        // An empty path refers to a file that is already open.
        if !path.is_empty() {
            handler.before_use(Resource::File(&path));
        }
    });
}

/// Defines functions that report their argument `$path`.
macro_rules! report_path {
    ($($path:ident in fn $name:ident($($argument:ident: $kind:ty),*) -> $result:ty;)*) => {
        replace! {$(
            fn $name($($argument: $kind),*) -> $result {
                // SAFETY: By the contract, the path is a C string.
                unsafe { report($path) };
            }
        )*}
    };
}

report_path! {
    path in fn chdir(path: *const c_char) -> c_int;
    path in fn chmod(path: *const c_char, mode: mode_t) -> c_int;
    path in fn chown(path: *const c_char, owner: uid_t, group: gid_t) -> c_int;
    path in fn lchown(path: *const c_char, owner: uid_t, group: gid_t) -> c_int;
    path in fn mkdir(path: *const c_char, mode: mode_t) -> c_int;
    path in fn opendir(path: *const c_char) -> *mut DIR;
    path in fn readlink(path: *const c_char, target: *mut c_char, length: size_t) -> ssize_t;
    path in fn realpath(path: *const c_char, result: *mut c_char) -> *mut c_char;
    path in fn rmdir(path: *const c_char) -> c_int;
    path in fn statx(at: c_int, path: *const c_char, flags: c_int, mask: c_uint, result: *mut c_void) -> c_int;
    path in fn unlink(path: *const c_char) -> c_int;
    to in fn linkat(from_at: c_int, from: *const c_char, to_at: c_int, to: *const c_char, flags: c_int) -> c_int;
    to in fn rename(from: *const c_char, to: *const c_char) -> c_int;
    to in fn symlink(from: *const c_char, to: *const c_char) -> c_int;
}

/// Defines variants of `open`, whose last argument, the mode of a new file, is optional.
macro_rules! report_open {
    ($(fn $name:ident($($directory:ident: $kind:ty)?);)*) => {$(
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name($($directory: $kind,)? path: *const c_char, flags: c_int, mut rest: ...) -> c_int {
            type Real = unsafe extern "C" fn($($kind,)? *const c_char, c_int, ...) -> c_int;
            let creates = flags & O_CREAT != 0 || flags & O_TMPFILE == O_TMPFILE;
            // SAFETY: By the contract, the path is a C string, and a call that can create a file has a mode. The
            // signature is that of the C function, and the arguments are the caller's.
            unsafe {
                let mode: mode_t = if creates { rest.next_arg() } else { 0 };
                report(path);
                call_real!($name($($directory,)? path, flags, mode) as Real)
            }
        }
    )*};
}

report_open! {
    fn open();
    fn open64();
    fn openat(directory: c_int);
    fn openat64(directory: c_int);
}
