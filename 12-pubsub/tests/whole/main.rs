//! The whole system, on the labs that it joins, and its own commands. Not graded: these tests need labs 05, 06, 08 and 10.

mod agreement;
mod commands;
mod directories;
