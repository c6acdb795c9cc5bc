//! Without a build script cargo would leave out the build dependencies, which are named for their features alone.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
}
