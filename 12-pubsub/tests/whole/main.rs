//! Integration tests of the whole system and its commands. They are not graded, because they need labs 05,
//! 06, 08 and 10.

mod accounting;
mod agreement;
mod commands;
mod directories;
mod ensemble;
mod large_rings;
