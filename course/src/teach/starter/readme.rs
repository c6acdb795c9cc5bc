//! Writes the README of a starter.

use super::STUDENT_DOCS;
use crate::pages::CAPSTONE_PAGE;
use crate::tree::Tree;
use crate::workspace::route::Route;
use course_run::lab::Lab;

const INTRODUCTION: &str = "\
# Distributed systems, by building them

The framework (`simnet/`) and the tool (`course/`) are provided. Your tasks are the
`todo!(\"Part …\")` placeholders in the files that each lab's handout names.

";

const PREREQUISITE: &str = "\
You need chapters 1 to 11, 13 and 19 of [the Rust book](https://doc.rust-lang.org/book/).
";

const PRIMER: &str = "\
The [primer](primer/README.md) teaches the rest of the Rust that the labs need, and carries no points.
`cargo course watch` offers each chapter before the first part that needs it, and you can skip it.
";

const UPDATES: &str = "
## Get fixes and upgrades

Commit your work first. For a small fix or a new lab, pull from your instructor's repository, whose address is `URL` here:

```
git pull --no-rebase --no-edit URL
```

If your instructor announces an **upgrade**, or if the pull reports conflicts (undo it with `git merge --abort`), let a fresh clone
update your workspace instead. If your repository was made from a template, the first pull refuses to merge \"unrelated histories\";
one such update joins them. With your workspace in `my-labs`, run this in the directory that contains it:

```
git clone URL new-labs
cd new-labs
cargo course starter ../my-labs --update
```

The clone first builds the tool, which takes about 5 minutes. The update keeps your code, backs it up in `.replaced/`, and leaves no conflict markers. If it cannot merge
a file with tasks, it keeps yours, which then lacks the course's changes: move your code into the `FILE.new` next to it, and rename that to `FILE`.
It then builds the labs that you have worked on, and names any that does not compile.
Finish by running the git commands that it prints, so that later pulls work, and then delete `new-labs`.
";

const DISK_SPACE: &str = "
## Disk space

Allow 12 GB for a term. Cargo's build directory, `target/`, has about 0.7 GB at first, an estimated 4.5 GB once you have worked on each lab of the main
sequence, and 1 GB more after the first `submit`. Each practical, your editor's checks and `--release` add builds of their own.

`cargo clean` deletes that directory. Your code stays, but the next command builds everything again, and your recorded runs, test results and
archives in `target/submit/` are gone. `cargo course test LAB` brings the results of a lab back.
";

const SETUP: &str = "
## Editor and dev container

You need Rust, a C compiler and git. On Windows, work inside [WSL](https://learn.microsoft.com/windows/wsl/install). You can instead open this folder in its
[dev container](https://containers.dev) with VS Code or GitHub Codespaces. It also has Docker, Mininet and flatc.

`.vscode/settings.json` has these settings of rust-analyzer. In another editor, set them yourself:

| Setting | Value | Effect |
|---|---|---|
| `cargo.targetDir` | `true` | The tests do not wait for the editor's checks, with \"Blocking waiting for file lock\" |
| `check.workspace` | `false` | A save checks only the lab that you are editing |
| `check.allTargets` | `false` | A save does not check the tests; set it to `true` while you write your own |

That file and `.ignore` keep the copies in `.given/` and `.replaced/` out of searches. If your editor reads neither, exclude both folders there.

The labs are built with debug information, so your editor's debugger works;
see [Using a debugger](docs/debugging.md#using-a-debugger) if it lacks a variable.
";

/// Returns the README of a starter whose other files are `tree`. Its examples use the first part of
/// `first_lab`, which on a path has only the parts of the first assignment.
pub fn write(labs: &[Lab], first_lab: &Lab, route: Option<&Route>, tree: &Tree) -> String {
    let mut page = INTRODUCTION.to_owned() + PREREQUISITE;
    if tree.contains_key("primer/README.md") {
        page.push_str(PRIMER);
    }

    page.push('\n');
    for lab in labs {
        page.push_str(&format!(
            "- [{0}]({0}/README.md): {1}. {2}\n",
            lab.folder.name,
            lab.sheet.title,
            lab.sheet.summary.trim_end_matches('.')
        ));
    }
    if let Some(route) = route {
        page.push_str(&steps(route));
    }
    if tree.contains_key(CAPSTONE_PAGE) {
        page.push_str(&format!(
            "\nIn the optional [capstone]({CAPSTONE_PAGE}), you design and write a system of your own from these labs.\n\
             You can begin it once you have finished lab 01.\n"
        ));
    }
    page.push_str(&commands(first_lab));
    page.push_str(&hand_in(first_lab));
    page.push_str(&reset(first_lab));
    page.push_str(UPDATES);
    page.push_str(DISK_SPACE);
    if tree.contains_key(".devcontainer/devcontainer.json") {
        page.push_str(SETUP);
    }

    page.push_str("\n## Reference\n\n");
    for (path, description) in STUDENT_DOCS.iter().filter(|(path, _)| tree.contains_key(*path)) {
        page.push_str(&format!("- [{path}]({path}): {description}\n"));
    }
    page
}

/// Returns the section that lists the steps of the starter's path.
fn steps(route: &Route) -> String {
    let mut section = format!(
        "\n**{}.** Take these steps in order. `cargo course watch` without a lab opens the current one.\n\
         The hours are estimates, without the primer.\n\n| Step | Topic | Parts | Hours |\n|---|---|---|---|\n",
        route.heading()
    );
    for assignment in &route.assignments {
        section.push_str(&format!(
            "| {} | {} | [{}]({}) | {} |\n",
            assignment.step,
            assignment.topic,
            assignment.selection.title(),
            route.first_page(assignment),
            assignment.lab().hours()
        ));
    }
    section
}

fn commands(first_lab: &Lab) -> String {
    let lab = first_lab.short();
    let package = first_lab.package();
    let part = match first_lab.sheet.parts.first() {
        Some(part) => part.id.as_str(),
        None => "a",
    };

    format!(
        "
## Work on a lab

This command reruns the tests on every save, and shows what to do next:

```
cargo course watch {lab}
```

| Command | Effect |
|---|---|
| `cargo course next` | Shows the next task |
| `cargo course hint` | Shows the hints of that task, or of a function or file whose name you add |
| `cargo course labs` | Lists the labs and your progress |
| `cargo course test {lab}` | Runs the tests of a lab, and prints your score |
| `cargo course test {lab} --part {part}` | Runs the tests of one part |
| `cargo course run {lab}` | Runs the lab's default experiment |
| `cargo course replay FILE` | Draws a recorded run |

The first command in a new clone builds the framework and the tool, which takes about 5 minutes on 2 cores. The first test of each lab
then takes up to 2 minutes, and a later save a few seconds.

A failing test prints the invariant that was violated, and the command that replays the run.

A plain `cargo test -p {package}` runs the graded tests and your saved scenarios, without time limits. It stops at the first file with a failure,
unless you add `--no-fail-fast`.

It also runs any `#[test]` that you add to a file with tasks, to another module of the lab's library, or in a new file in `tests/`. For a test in the provided program,
which is `src/main.rs` with its modules, add `--bins`. The other provided files in `tests/` assume a finished lab, and run only with `--test NAME`.

You may add source files, and you may add fields, `mod` and `use` lines to provided files. Grading
ignores other changes to provided files, and `watch` and `test` warn about them.
[Grading rules](docs/commands/testing.md#grading-rules) lists everything that can cost points.
"
    )
}

fn hand_in(lab: &Lab) -> String {
    format!(
        "
## Hand in

```
cargo course submit {}
```

This packs the files that count into `target/submit/{}.zip`, prints the points that they earn, and names every change that it
leaves out. Unless your instructor says otherwise, upload that archive and nothing else. After a correction, run the command again,
and upload the new archive. A practical is a separate assignment, and its page says how to hand it in. The primer is not graded.
",
        lab.short(),
        lab.folder.name
    )
}

fn reset(lab: &Lab) -> String {
    let file = match lab.sheet.parts.iter().flat_map(|part| &part.files).next() {
        Some(file) => lab.file(file),
        None => lab.file("src/lib.rs"),
    };

    format!(
        "
## Reset a file

This restores a file as it was handed out, and keeps your version under `.replaced/`:

```
cargo course reset {file}
```

The originals are in `.given/`; do not edit them. If you do by mistake, `watch`, `test` and `submit` say how to undo it.
If a damaged `Cargo.toml` or a missing `src/lib.rs` stops `cargo course` itself, copy that file
from there by hand.
"
    )
}
