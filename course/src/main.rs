//! The program of `cargo course`. All of it is in the library, which cargo compiles beside `simnet`: a program would wait for its end.

fn main() -> std::process::ExitCode {
    course::main()
}
