//! `cargo course starter`: the student's workspace, derived from the solution.

use crate::cargo;
use crate::lab::{self, Folder, Lab};
use crate::teach::tree::{self, Tree};
use crate::teach::{exam, lists, regions, slice, update};
use crate::workspace::Workspace;
use crate::{given, mistakes, show, tasks};
use anyhow::{Context, Result, bail};
use simnet::text::quoted;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The command line of `starter`.
#[derive(clap::Args)]
pub struct Args {
    /// The folder to write; it must not exist, or be empty, unless a starter there is repaired or gets another lab
    out: PathBuf,
    /// Bring the repairs of the course to a starter that is there, or to a student's workspace: what students have written stays
    #[arg(long, conflicts_with_all = ["lab", "submission"])]
    update: bool,
    /// The same, and add this lab: only what has changed is built anew; may be given again
    #[arg(long, value_name = "LAB", conflicts_with_all = ["lab", "submission"])]
    add: Vec<String>,
    /// Only this lab, and the labs that it imports; may be given again
    #[arg(long, value_name = "LAB")]
    lab: Vec<String>,
    /// This lab as it is solved, or its parts up to this one (`01`, `01:b`): for students who have not written it; may be given again
    #[arg(long, value_name = "LAB[:PART]")]
    solved: Vec<String>,
    /// To be graded: a student's workspace, from which the files are taken that students may change. Missing files stay unwritten
    #[arg(long, value_name = "FOLDER", requires = "lab")]
    submission: Option<PathBuf>,
}

/// The paths of the framework and the tool that a starter lacks.
const OF_INSTRUCTORS: [&str; 8] = [
    "course/TEACHING.md",
    "course/run/tests/",
    "course/src/teach/",
    "course/tests/",
    "simnet/benches/",
    "simnet/fuzz/",
    "simnet/mutants/",
    "simnet/tests/",
];

/// The parts to hand out solved: for each lab, by its folder's name, all up to this one.
pub type Solved = BTreeMap<String, String>;

/// Writes the student's workspace.
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    if args.update || !args.add.is_empty() {
        let solved = solved(workspace, &args.solved)?;
        return update::run(&args.out, &args.add, solved, workspace);
    }
    let asked: Vec<Folder> = if args.lab.is_empty() {
        lab::all(workspace)?.into_iter().map(|lab| lab.folder).collect()
    } else {
        args.lab.iter().map(|read| lab::find_folder(workspace, read)).collect::<Result<_>>()?
    };
    if asked.is_empty() {
        bail!("{} has no labs (folders like 07-paxos with a lab.toml)", workspace.root.display());
    }
    check_place(&args.out, workspace)?;
    let solved = solved(workspace, &args.solved)?;
    let (labs, mut tree) = derive(workspace, &asked, &solved)?;
    expect_handed_out(&solved, &labs)?;
    let count = tree.len();
    let copies = copies(&tree);
    let missing = match &args.submission {
        Some(folder) => submit(folder, &labs, &asked, &mut tree)?,
        None => Vec::new(),
    };
    tree.extend(copies);
    if let Err(error) = tree::write(&args.out, &tree) {
        // The folder was new or empty: a partial starter is useless, and takes room.
        let _ = fs::remove_dir_all(&args.out);
        return Err(error);
    }
    prune_lock(&args.out);

    let out = args.out.display();
    let mut page = format!("\nwrote {} in {out}:\n", show::count(count, "file"));
    for lab in &labs {
        page.push_str(&format!("  {}  {}\n", lab.folder.name, lab.sheet.title));
    }
    for file in missing {
        page.push_str(&format!("  not handed in, and still to be written: {file}\n"));
    }
    page.push_str(&format!(
        "  simnet, course, and what cargo needs\n\nnext (the first build takes some minutes):\n  cd {0}\n  cargo course labs\n  \
         cargo course test {1}\n  cargo course watch {1}\n",
        quoted(&args.out),
        first(&labs, &asked).short()
    ));
    show::out(&page);
    Ok(0)
}

/// Refuses a solved lab that the starter lacks: added later, it would come with its solution.
pub fn expect_handed_out(solved: &Solved, labs: &[Lab]) -> Result<()> {
    if let Some(other) = solved.keys().find(|name| labs.iter().all(|lab| lab.folder.name != **name)) {
        bail!(
            "read --solved {other}, which is not handed out; expected one of the labs asked for, or of those they import"
        );
    }
    Ok(())
}

/// A list in the manifest of a starter: `labs`, those to be done where others only come with them, or `solved`, the parts that were handed out solved.
pub fn set_list(tree: &mut Tree, key: &str, values: &[String]) -> Result<()> {
    let text = tree::text(tree, "Cargo.toml")?;
    // They end the manifest.
    let begin = format!("{key} = ");
    let kept = text.lines().filter(|line| !line.starts_with(&begin));
    let mut text: String = kept.map(|line| format!("{line}\n")).collect();
    if !values.is_empty() {
        text.push_str(&format!("{begin}{values:?}\n"));
    }
    tree.insert("Cargo.toml".to_owned(), text.into());
    Ok(())
}

/// A copy of each file of a starter: so that `cargo course test` can warn of changes that grading does not take, and repairs find what is the
/// student's.
fn copies(tree: &Tree) -> Tree {
    let copied = tree.iter().filter(|(path, _)| *path != "Cargo.lock");
    copied.map(|(path, file)| (format!("{}/{path}", given::FOLDER), file.clone())).collect()
}

/// The lab to begin with: the first of those requested, not one that it imports.
fn first<'a>(labs: &'a [Lab], asked: &[Folder]) -> &'a Lab {
    labs.iter().find(|lab| asked.contains(&lab.folder)).unwrap_or(&labs[0])
}

/// Reads the list of parts to hand out solved.
pub fn solved(workspace: &Workspace, read: &[String]) -> Result<Solved> {
    let one = |read: &String| {
        let (lab, part) = read.split_once(':').map_or((&**read, None), |(lab, part)| (lab, Some(part)));
        let lab = lab::find(workspace, lab)?;
        let parts: Vec<&str> = lab.sheet.parts.iter().map(|part| &*part.id).collect();
        let last = match part.map(str::to_lowercase) {
            None => parts.last().copied().unwrap_or_default(),
            Some(part) => *parts.iter().find(|id| **id == part).with_context(|| {
                format!("read the part `{part}` of {}, expected one of {}", lab.folder.name, parts.join(", "))
            })?,
        };
        Ok((lab.folder.name.clone(), last.to_owned()))
    };
    read.iter().map(one).collect()
}

/// The labs of a starter and its files.
pub fn derive(workspace: &Workspace, asked: &[Folder], solved: &Solved) -> Result<(Vec<Lab>, Tree)> {
    let labs: Vec<Lab> =
        lab::with_imports(workspace, asked)?.into_iter().map(Lab::load).collect::<Result<_>>()?;
    let mut tree = slice::read(workspace, asked, true)?;
    keep_students_half(&mut tree);
    // The driver of `run --on mininet`. It is no package.
    if workspace.root.join("mininet").is_dir() {
        tree.extend(tree::read_folder(&workspace.root, "mininet")?);
    }
    for lab in &labs {
        empty(lab, solved.get(&lab.folder.name), &mut tree)?;
    }
    tree.insert("README.md".to_owned(), readme(&labs, &first(&labs, asked).short()).into());
    tree.extend(pages(&labs, &tree));
    let manifest = tree::text(&tree, "Cargo.toml")?;
    let manifest = format!(
        "{manifest}\n# A starter: it holds no solutions.\n[workspace.metadata.course]\nstarter = true\n"
    );
    tree.insert("Cargo.toml".to_owned(), manifest.into());
    if asked.len() < labs.len() {
        set_list(&mut tree, "labs", &asked.iter().map(|folder| folder.name.clone()).collect::<Vec<_>>())?;
    }
    let solved: Vec<String> = solved.iter().map(|(lab, part)| format!("{lab}:{part}")).collect();
    set_list(&mut tree, "solved", &solved)?;
    Ok((labs, tree))
}

/// The labs' pages with links into what the starter lacks, such as other labs: without these links, and with their words.
fn pages(labs: &[Lab], tree: &Tree) -> Tree {
    let is_there = |target: &str| {
        let path = target.split('#').next().unwrap_or_default().trim_end_matches('/');
        tree.keys()
            .any(|file| file.strip_prefix(path).is_some_and(|rest| rest.is_empty() || rest.starts_with('/')))
    };
    let is_page = |path: &str| {
        let folder = path.strip_suffix(".md").and_then(|path| path.split_once('/')).map(|(folder, _)| folder);
        folder.is_some_and(|folder| labs.iter().any(|lab| lab.folder.name == folder))
    };
    let pages = tree.iter().filter(|(path, _)| is_page(path)).filter_map(|(path, file)| {
        let text = file.text()?;
        let new = without_links(text, is_there);
        (new != text).then(|| (path.clone(), new.into()))
    });
    pages.collect()
}

/// A page without the links to other folders that `is_there` does not know.
fn without_links(page: &str, is_there: impl Fn(&str) -> bool) -> String {
    const UP: &str = "](../";
    let mut parts = page.split(UP);
    let mut out = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match (part.split_once(')'), opening(&out)) {
            (Some((target, rest)), Some(open)) if !is_there(target) => {
                out.remove(open);
                out.push_str(rest);
            }
            _ => out.extend([UP, part]),
        }
    }
    out
}

/// Where the bracket stands that the end of this text would close; `None` for that of an image.
fn opening(text: &str) -> Option<usize> {
    let mut open = 0;
    let (place, _) = text.char_indices().rev().find(|(_, letter)| {
        open += match letter {
            ']' => 1,
            '[' => -1,
            _ => 0,
        };
        open < 0
    })?;
    (!text[..place].ends_with('!')).then_some(place)
}

/// Removes what no command of a student needs: the instructors' half of the tool, and the tests and wrong variants of the simulator and the tool.
fn keep_students_half(tree: &mut Tree) {
    let absent = tree.remove("course/src/teach/absent.rs");
    tree.retain(|path, _| !OF_INSTRUCTORS.iter().any(|folder| path.starts_with(folder)));
    tree.extend(absent.map(|file| ("course/src/teach.rs".to_owned(), file)));
    for name in ["Cargo.toml", "course/Cargo.toml", "simnet/Cargo.toml"] {
        let text = tree::text(tree, name).unwrap_or_default();
        if let Some((kept, _)) = text.split_once("\n# Not in a starter:") {
            tree.insert(name.to_owned(), kept.to_owned().into());
        }
    }
    // A student's first command needs the whole tool.
    if let Ok(text) = tree::text(tree, ".cargo/config.toml") {
        tree.insert(
            ".cargo/config.toml".to_owned(),
            text.replace("--package course-run", "--package course").into(),
        );
    }
}

/// Removes the solution, except the parts up to `solved`, and the wrong solutions of a lab from the tree.
fn empty(lab: &Lab, solved: Option<&String>, tree: &mut Tree) -> Result<()> {
    let name = &lab.folder.name;
    tree.retain(|path, _| {
        !path.starts_with(&format!("{name}/bugs/")) && *path != format!("{name}/{}", exam::FILE)
    });
    let mut roots = vec!["src/lib.rs".to_owned()];
    for file in &lab.sheet.student_files {
        let path = format!("{name}/{file}");
        let text = tree::text(tree, &path)
            .with_context(|| format!("{name}/lab.toml names `{file}`, which is no text file of the lab"))?;
        let starter = regions::starter(text, |region| solved.is_some_and(|last| region.part <= *last))
            .map_err(|faults| anyhow::anyhow!("{path}: {}; next: cargo course check", faults[0]))?;
        if file == "src/main.rs" || file.starts_with("src/bin/") {
            roots.push(file.clone());
        }
        tree.insert(path, starter.into());
    }
    // Lists for the hints, which the starter's sources lack: the tasks to write, and the known mistakes.
    let tasks = serde_json::to_string_pretty(&lists::tasks(lab))?;
    let mistakes = mistakes::rot13(&serde_json::to_string_pretty(&lists::mistakes(lab))?);
    tree.insert(format!("{name}/{}", tasks::FILE), (tasks + "\n").into());
    tree.insert(format!("{name}/{}", mistakes::FILE), (mistakes + "\n").into());
    for root in roots {
        let path = format!("{name}/{root}");
        if let Some(text) = tree.get(&path).and_then(tree::File::text) {
            let allowed = regions::allow(text);
            tree.insert(path, allowed.into());
        }
    }
    // A region outside of the student's files would be handed out solved.
    let left = tree::sources(tree).find(|(path, text)| path.starts_with(&lab.file("")) && regions::any(text));
    if let Some((path, _)) = left {
        bail!(
            "{path} has a region but is not among student_files of {name}/lab.toml; next: cargo course check"
        );
    }
    Ok(())
}

/// Replaces the starter's files by a student's, and names the missing ones.
fn submit(folder: &Path, labs: &[Lab], asked: &[Folder], tree: &mut Tree) -> Result<Vec<String>> {
    let mut missing = Vec::new();
    for lab in labs.iter().filter(|lab| asked.contains(&lab.folder)) {
        let name = &lab.folder.name;
        if !folder.join(name).is_dir() {
            bail!("{} has no folder {name}; expected a student's workspace", folder.display());
        }
        let files = super::grade::taken_from(folder, lab, tree);
        let absent = lab.sheet.student_files.iter().filter(|file| !files.contains_key(*file));
        missing.extend(absent.map(|file| format!("{name}/{file}")));
        for (file, bytes) in files {
            tree.insert(format!("{name}/{file}"), tree::File { bytes, executable: false });
        }
    }
    Ok(missing)
}

/// Refuses to overwrite a person's work, or to write into the course itself.
fn check_place(out: &Path, workspace: &Workspace) -> Result<()> {
    match fs::read_dir(out).map(|mut entries| entries.next()) {
        Ok(Some(_)) => bail!("{} is not empty; expected a new folder: choose another name", out.display()),
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            bail!("{} is no folder; expected a new folder: {error}", out.display())
        }
        _ => {}
    }
    let whole = std::path::absolute(out)?;
    // A name that does not exist yet has no canonical form, but a folder above it has.
    let above = whole.ancestors().find_map(|folder| folder.canonicalize().ok()).unwrap_or(whole);
    if above.starts_with(&workspace.root) && !above.starts_with(workspace.target()) {
        bail!("{} lies in the course itself; expected a folder beside it: ../my-labs", out.display());
    }
    Ok(())
}

/// Lets cargo drop the packages from `Cargo.lock` that the starter does not use, so that `--locked` holds. Where that fails, the first build does it.
pub fn prune_lock(out: &Path) {
    let arguments = ["update", "--workspace", "--offline", "--quiet"];
    let _ = Command::new(cargo::program()).current_dir(out).args(arguments).output();
}

fn readme(labs: &[Lab], first: &str) -> String {
    let mut page = "\
# Distributed systems, by building them

The framework (`simnet/`) and the tool (`course/`) are given. What you write stands in the files that each lab's README
names, at every `todo!(\"Part …\")`.

"
    .to_owned();
    for lab in labs {
        page.push_str(&format!(
            "- [{0}]({0}/README.md): {1}. {2}\n",
            lab.folder.name,
            lab.sheet.title,
            lab.sheet.summary.trim_end_matches('.')
        ));
    }
    page.push_str(&format!(
        "
```
cargo course watch {first}          runs the tests on every save, and shows what to do next
cargo course next --hint       says what to do next, with a hint
cargo course labs              what there is, and what is done
cargo course test {first}           the tests of a lab and its points
cargo course test {first} --part a  those of one part
cargo course run {first}            the lab's program, simulated and drawn
cargo course replay FILE       a recorded run, drawn again
```

A failing test prints the rule that was broken and the command that shows the run again.

You may also write files of your own, and add fields, `mod` and `use` lines to given ones. `cargo course test` warns of other changes, which do
not count. `.given/` has all files as you got them; leave it as it is.
"
    ));
    page
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_to_what_is_absent_are_words() {
        let page = "See [`[links]` of lab 07](../07-paxos/README.md#a), [`Process`](../simnet/src/node.rs) and [this](APPENDIX.md).";
        let expected = "See `[links]` of lab 07, [`Process`](../simnet/src/node.rs) and [this](APPENDIX.md).";
        assert_eq!(without_links(page, |target| target.starts_with("simnet")), expected);
    }
}
