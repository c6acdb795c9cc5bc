//! Makes each mistake whose error the primer quotes, and compares the quotation with what the compiler says.

use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

const PRIMER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../primer");

/// A change of the reference solution.
struct Mistake {
    exercise: u32,
    module: &'static str,
    right: &'static str,
    wrong: &'static str,
}

const fn mistake(exercise: u32, module: &'static str, right: &'static str, wrong: &'static str) -> Mistake {
    Mistake { exercise, module, right, wrong }
}

const MISTAKES: [Mistake; 15] = [
    mistake(1, "bytes", "(&width.to_le_bytes())", "(width.to_le_bytes())"),
    mistake(2, "bytes", "(16..20)?.try_into().ok()?", "(16..20)?"),
    mistake(3, "bytes", "_ => file,", ""),
    mistake(4, "threads", "move || measure", "|| measure"),
    mistake(5, "threads", "let guests = Arc::clone(&guests);", ""),
    mistake(7, "atomics", "self.files.fetch_add(1, Ordering::Relaxed)", "self.files += 1"),
    mistake(9, "asynchronous", "price(item).await?", "price(item)?"),
    mistake(10, "asynchronous", "async move { price(&item).await }", "price(&item)"),
    mistake(11, "asynchronous", "Ok(Ok(amount))", "Ok(amount)"),
    mistake(13, "select", "keys.recv() =>", "keys.recv().await =>"),
    mistake(16, "select", "Box::pin(price(item))", "price(item)"),
    mistake(17, "messages", "chunk.to_vec().into()", "chunk"),
    mistake(19, "albums", "for song in songs", "for song in album.songs()"),
    mistake(
        20,
        "albums",
        "let title = builder.create_string(title);\n        songs.push(Song::create(&mut builder, &SongArgs { title: Some(title), seconds }));",
        "let song = Song::create(&mut builder, &SongArgs { title: Some(builder.create_string(title)), seconds });\n        songs.push(song);",
    ),
    mistake(
        21,
        "process",
        "ctx.send(bidder, Message::Outbid(self.highest));\n            return;",
        "return Message::Outbid(self.highest);",
    ),
];

/// Returns the number of the exercise and the text of each error on the primer's pages.
fn quotations() -> Vec<(u32, String)> {
    let mut quotations = Vec::new();
    for entry in fs::read_dir(PRIMER).unwrap() {
        let path = entry.unwrap().path();
        if path.extension().is_none_or(|extension| extension != "md") {
            continue;
        }
        let page = fs::read_to_string(path).unwrap();
        for (start, _) in page.match_indices("\nerror") {
            let (_, heading) = page[..start].rsplit_once("### Exercise ").unwrap();
            let exercise = heading.split(':').next().unwrap().parse().unwrap();
            quotations.push((exercise, page[start..].split("```").next().unwrap().to_owned()));
        }
    }
    quotations.sort();
    quotations
}

/// Builds the primer, and returns the flags with which rustc finds its dependencies.
fn dependency_flags() -> Vec<String> {
    let mut cargo = Command::new(env!("CARGO"));
    let built = cargo
        .args(["build", "--package", "primer", "--message-format", "json"])
        .current_dir(PRIMER)
        .output()
        .unwrap();
    assert!(built.status.success(), "{}", String::from_utf8_lossy(&built.stderr));

    let manifest: toml::Table =
        fs::read_to_string(Path::new(PRIMER).join("Cargo.toml")).unwrap().parse().unwrap();
    let direct = manifest["dependencies"].as_table().unwrap().keys().map(|name| name.replace('-', "_"));
    let direct: BTreeSet<String> = direct.collect();
    let mut flags = Vec::new();
    for message in serde_json::Deserializer::from_slice(&built.stdout).into_iter::<Value>() {
        let message = message.unwrap();
        let name = message["target"]["name"].as_str().unwrap_or_default();
        for file in message["filenames"].as_array().into_iter().flatten() {
            let file = PathBuf::from(file.as_str().unwrap());
            flags.push(format!("-Ldependency={}", file.parent().unwrap().display()));
            if direct.contains(name) && file.extension().is_some_and(|extension| extension == "rmeta") {
                flags.push(format!("--extern={name}={}", file.display()));
            }
        }
    }
    flags
}

/// Returns what the compiler says about the primer with `mistake`.
fn errors(mistake: &Mistake, dependency_flags: &[String]) -> String {
    let copy = tempfile::tempdir().unwrap();
    for entry in fs::read_dir(Path::new(PRIMER).join("src")).unwrap() {
        let entry = entry.unwrap();
        fs::copy(entry.path(), copy.path().join(entry.file_name())).unwrap();
    }
    let file = copy.path().join(mistake.module).with_extension("rs");
    let source = fs::read_to_string(&file).unwrap();
    assert_eq!(source.matches(mistake.right).count(), 1, "exercise {}", mistake.exercise);
    fs::write(file, source.replace(mistake.right, mistake.wrong)).unwrap();

    let mut rustc = Command::new("rustc");
    rustc.args(["lib.rs", "--edition=2024", "--crate-type=lib", "--crate-name=primer", "--emit=metadata"]);
    let output = rustc.args(dependency_flags).current_dir(copy.path()).output().unwrap();
    String::from_utf8(output.stderr).unwrap()
}

/// Removes the number and the bar from the start of a line of an error.
fn without_gutter(line: &str) -> &str {
    line.trim_start_matches(|character: char| character == ' ' || character.is_ascii_digit()).trim_prefix('|')
}

#[test]
#[ignore = "runs the compiler 15 times"]
fn primer_quotes_the_compiler() {
    let quotations = quotations();
    let exercises = Vec::from_iter(quotations.iter().map(|(exercise, _)| *exercise));
    assert_eq!(exercises, MISTAKES.map(|mistake| mistake.exercise));
    let flags = dependency_flags();

    let mut differences = String::new();
    for (mistake, (exercise, quotation)) in MISTAKES.iter().zip(quotations) {
        let printed = errors(mistake, &flags);
        let lines: Vec<&str> = printed.lines().map(without_gutter).collect();
        if let Some(line) = quotation.trim().lines().find(|line| !lines.contains(&without_gutter(line))) {
            differences += &format!("exercise {exercise} quotes\n{line}\nbut the compiler says\n{printed}\n");
        }
    }

    assert!(differences.is_empty(), "{differences}");
}
