//! The replacements for the C library's functions.
//!
//! Each one has the signature and the safety requirements of the function that it replaces, which its manual page
//! states. The safety comments call these requirements "the contract".

use crate::{Handler, set_handler};
use libc::c_int;
use std::ffi::{CStr, c_void};
use std::sync::atomic::{AtomicPtr, Ordering::Relaxed};

/// Calls the C library's function `$name`, whose type is `$signature`. Fails with `ENOSYS` if the library is too
/// old to have it. The caller must uphold the function's contract.
macro_rules! call_real {
    ($name:ident($($argument:expr),*) as $signature:ty) => {{
        static ADDRESS: std::sync::atomic::AtomicPtr<std::ffi::c_void> =
            std::sync::atomic::AtomicPtr::new(std::ptr::null_mut());
        let address = super::find_real(&ADDRESS, concat!(stringify!($name), "\0"));
        match std::mem::transmute::<*mut std::ffi::c_void, Option<$signature>>(address) {
            Some(function) => function($($argument),*),
            None => super::Failure::with_errno(libc::ENOSYS),
        }
    }};
}

/// Defines functions that run `$before`, which may return early, and then call the C library's function.
macro_rules! replace {
    ($(fn $name:ident($($argument:ident: $kind:ty),*) -> $result:ty $before:block)*) => {$(
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name($($argument: $kind),*) -> $result {
            $before
            // SAFETY: The signature is that of the C function, and the arguments are the caller's.
            unsafe { call_real!($name($($argument),*) as unsafe extern "C" fn($($kind),*) -> $result) }
        }
    )*};
}

mod entropy;
mod files;
mod sockets;
mod syscall;
mod threads;
mod time;

/// Calls `question` with this thread's handler, if there is one. The handler is removed meanwhile, so that its own
/// calls go to the C library.
fn ask<T>(question: impl FnOnce(&'static dyn Handler) -> T) -> Option<T> {
    let handler = set_handler(None)?;
    let answer = question(handler);
    set_handler(Some(handler));
    Some(answer)
}

/// Returns the address of the C library's function `name`, or null. It takes no lock, because locks call `syscall`.
fn find_real(cache: &AtomicPtr<c_void>, name: &str) -> *mut c_void {
    let mut address = cache.load(Relaxed);
    if address.is_null() {
        let name = CStr::from_bytes_with_nul(name.as_bytes()).expect("`call_real!` appends a NUL byte");
        address = match required_version(name) {
            // SAFETY: `name` and `version` are C strings.
            Some(version) => unsafe { libc::dlvsym(libc::RTLD_NEXT, name.as_ptr(), version.as_ptr()) },
            // SAFETY: `name` is a C string.
            None => unsafe { libc::dlsym(libc::RTLD_NEXT, name.as_ptr()) },
        };
        cache.store(address, Relaxed);
    }
    address
}

/// Returns the current version of the function `name`, if the C library also has an older one that behaves
/// differently. Before glibc 2.36, `dlsym` finds the older one, with which `std::fs::canonicalize` always fails.
fn required_version(name: &CStr) -> Option<&'static CStr> {
    if !cfg!(target_arch = "x86_64") {
        return None;
    }
    match name.to_bytes() {
        b"realpath" => Some(c"GLIBC_2.3"),
        b"posix_spawnp" => Some(c"GLIBC_2.15"),
        _ => None,
    }
}

/// The return type of a C function.
trait Failure: Sized {
    /// The value that reports a failure.
    const VALUE: Self;

    /// Sets `errno`, and returns the value that reports a failure.
    fn with_errno(errno: c_int) -> Self {
        // SAFETY: The pointer refers to this thread's `errno`, which is always valid.
        unsafe { *libc::__errno_location() = errno };
        Self::VALUE
    }
}

impl Failure for i32 {
    const VALUE: Self = -1;
}

impl Failure for i64 {
    const VALUE: Self = -1;
}

impl Failure for isize {
    const VALUE: Self = -1;
}

impl<T> Failure for *mut T {
    const VALUE: Self = std::ptr::null_mut();
}
