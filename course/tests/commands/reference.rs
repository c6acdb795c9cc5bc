//! Checks the reference pages in `docs/` against the parsers of experiment files and scenarios.
//!
//! A table of keys has the columns key, type, default, example and meaning. An example that needs other keys
//! lists them after its value, as in "`2` with `kind = "tree"`".

use course_run::lab::Folder;
use course_run::workspace::files;
use serde::de::IgnoredAny;
use simnet::NetworkConditions;
use simnet::Scenario;
use simnet::fault::Scheduled;
use simnet::lab::experiment::{Claims, File};
use simnet::trace::Name;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use toml::{Table, Value};

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn page(name: &str) -> String {
    fs::read_to_string(root().join("docs").join(name)).unwrap()
}

/// The cells of a table's row.
#[derive(Clone)]
struct Row(Vec<String>);

impl Row {
    fn code(&self, column: usize) -> Vec<&str> {
        code_spans(&self.0[column])
    }

    fn key(&self) -> &str {
        self.code(0)[0]
    }

    fn is_required(&self) -> bool {
        self.0[2] == "required"
    }

    /// Returns the default, if it is a value and not a description.
    fn default(&self) -> Option<Value> {
        let text = self.0[2].strip_prefix('`')?.strip_suffix('`')?;
        Some(value(text))
    }

    fn example(&self) -> Value {
        value(self.code(3)[0])
    }

    /// Returns the other keys that the example needs.
    fn example_context(&self) -> Table {
        self.code(3)[1..].join("\n").parse().unwrap()
    }
}

fn code_spans(text: &str) -> Vec<&str> {
    text.split('`').skip(1).step_by(2).collect()
}

fn value(text: &str) -> Value {
    text.parse().unwrap_or_else(|error| panic!("{text} is not a TOML value: {error}"))
}

/// Returns the text below a heading, including its subsections.
fn section<'a>(page: &'a str, heading: &str) -> &'a str {
    let (_, rest) =
        page.split_once(&format!("\n{heading}\n")).unwrap_or_else(|| panic!("no heading {heading}"));
    rest.split("\n## ").next().unwrap()
}

/// Returns the rows of each table in `text`, without the headers.
fn tables(text: &str) -> Vec<Vec<Row>> {
    let row =
        |line: &str| Row(line.trim_matches('|').split('|').map(|cell| cell.trim().to_owned()).collect());
    let blocks = text.split("\n\n").map(str::trim).filter(|block| block.starts_with('|'));
    blocks.map(|table| table.lines().skip(2).map(row).collect()).collect()
}

fn first_table(page: &str, heading: &str) -> Vec<Row> {
    tables(section(page, heading)).remove(0)
}

/// Returns the names in the first column.
fn names(rows: &[Row]) -> BTreeSet<String> {
    rows.iter().flat_map(|row| row.code(0)).map(str::to_owned).collect()
}

/// Returns the keys or variants that an error of serde lists as allowed.
fn expected_names(error: &str) -> BTreeSet<String> {
    let (_, list) =
        error.rsplit_once(", expected ").unwrap_or_else(|| panic!("no list of names in: {error}"));
    code_spans(list.lines().next().unwrap()).into_iter().map(str::to_owned).collect()
}

fn with(mut table: Table, key: &str, value: Value) -> Table {
    table.insert(key.to_owned(), value);
    table
}

/// Parses a table as a part of an experiment. Returns the resulting settings, or the error message.
type Parse<'a> = &'a dyn Fn(Table) -> Result<String, String>;

/// Checks that `rows` list exactly the keys that `parse` accepts, and that each row is right.
fn check_table(what: &str, rows: &[Row], parse: Parse) {
    let error = parse(with(required_keys(rows), "unknown", 1.into())).unwrap_err();
    assert_eq!(names(rows), expected_names(&error), "the documented and the accepted keys of {what}");
    check_rows(what, rows, parse);
}

fn required_keys(rows: &[Row]) -> Table {
    rows.iter().filter(|row| row.is_required()).map(|row| (row.key().to_owned(), row.example())).collect()
}

/// Checks each row's example, default and list of allowed strings.
fn check_rows(what: &str, rows: &[Row], parse: Parse) {
    for row in rows {
        let key = row.key();
        assert!(
            row.0.len() == 5 && row.0.iter().all(|cell| !cell.is_empty()),
            "{what}: `{key}` lacks a cell"
        );
        let mut others = required_keys(rows);
        others.remove(key);
        others.extend(row.example_context());

        for name in row.code(0) {
            if let Err(error) = parse(with(others.clone(), name, row.example())) {
                panic!("{what}: the example of `{name}` is rejected: {error}");
            }
        }

        let omitted = parse(others.clone());
        assert_eq!(omitted.is_err(), row.is_required(), "{what}: without `{key}`, the result is {omitted:?}");
        if let Some(default) = row.default() {
            assert_eq!(parse(with(others.clone(), key, default)), omitted, "{what}: the default of `{key}`");
        }

        if row.0[1].starts_with("`\"") {
            let error = parse(with(others, key, "unknown".into())).unwrap_err();
            let documented = row.code(1).iter().map(|name| name.trim_matches('"').to_owned()).collect();
            assert_eq!(expected_names(&error), documented, "{what}: the values of `{key}`");
        }
    }
}

/// Returns the settings of an experiment for a cluster of 3 nodes, with all defaults applied.
fn settings(text: &str) -> Result<String, String> {
    let file: File<IgnoredAny> = toml::from_str(text).map_err(|error| error.message().to_owned())?;
    let claims: Claims = toml::from_str(text).unwrap();
    let seed = file.seed.unwrap_or(course_run::run::SEED);
    let names = ["p1", "c1", "a1"].map(Name::from);
    let topology = file.topology.clone().unwrap_or_default();
    let placed = topology.place(&file.placement.clone().unwrap_or_default(), &names, seed)?;
    let hosts: Vec<_> = placed.nodes().collect();
    let experiment = file.experiment(NetworkConditions::default());
    Ok(format!("{seed} {experiment:?} {claims:?} {:?} {hosts:?}", placed.graph()))
}

fn fault(keys: Table) -> Result<String, String> {
    settings(&format!("faults = [{}]", Value::Table(keys)))
}

#[test]
fn experiment_page_lists_every_key_with_its_default_and_a_valid_example() {
    let page = page("experiment-files.md");
    check_table("the file", &first_table(&page, "## Top-level keys"), &|keys| settings(&keys.to_string()));
    for (heading, template) in [
        ("## `[network]`", "network = KEYS"),
        ("## `[topology]`", "topology = KEYS"),
        ("### `[[topology.links]]`", "topology = { kind = 'linear', links = [KEYS] }"),
        ("### `[[topology.cuts]]`", "topology = { kind = 'linear', cuts = [KEYS] }"),
        ("### `[topology.networks]`", "topology.networks = KEYS"),
        ("## `[placement]`", "placement = KEYS"),
        ("## `[measure]`", "measure = KEYS"),
    ] {
        let parse = |keys| settings(&template.replace("KEYS", &Value::Table(keys).to_string()));
        check_table(heading, &first_table(&page, heading), &parse);
    }

    for block in page.split("```toml\n").skip(1) {
        let example = block.split("```").next().unwrap();
        assert_eq!(settings(example).err(), None, "{example}");
    }
}

#[test]
fn experiment_page_lists_every_fault_with_its_keys() {
    let page = page("experiment-files.md");
    let kinds = first_table(&page, "### Kinds of faults");
    let keys = first_table(&page, "### Keys of faults");
    let error = fault(toml::toml! { fault = "unknown" at = "1s" }).unwrap_err();
    assert_eq!(names(&kinds), expected_names(&error), "the documented and the accepted faults");

    for kind in &kinds {
        let mut rows = Vec::new();
        for mut row in keys.clone() {
            if kind.code(1).contains(&row.key()) {
                row.0[2] = "required".to_owned();
                rows.push(row);
            } else if kind.code(2).contains(&row.key()) {
                rows.push(row);
            }
        }
        for name in kind.code(0) {
            check_table(name, &rows, &|keys| {
                fault(with(with(keys, "fault", name.into()), "at", "1s".into()))
            });
        }
    }

    let error = fault(toml::toml! { fault = "crash" node = "a1" at = "1s" disk = "unknown" }).unwrap_err();
    let outcomes = names(&first_table(&page, "### The disk after a crash"));
    assert_eq!(outcomes, expected_names(&error).iter().map(|name| format!("\"{name}\"")).collect());
}

#[test]
fn experiment_page_lists_the_keys_that_all_faults_share() {
    let rows = first_table(&page("experiment-files.md"), "## `[[faults]]`");
    check_rows("a fault", &rows, &|keys| fault(with(keys, "node", "a1".into())));

    // These keys are flattened into the fault's, so no error lists them.
    let pause: Scheduled =
        toml::toml! { fault = "pause" node = "a1" at = "1s" lasts = "1s" }.try_into().unwrap();
    for key in Table::try_from(pause).unwrap().keys() {
        assert!(key == "node" || names(&rows).contains(key), "`{key}` is not documented");
    }
}

/// Returns the words that an error of the scenario parser lists as allowed.
fn expected_words(scenario: &str) -> BTreeSet<String> {
    let expected = Scenario::read(scenario).unwrap_err().expected;
    let list = expected.trim_start_matches("one of").trim_start_matches(':');
    list.split(',').map(|word| word.trim().to_owned()).collect()
}

#[test]
fn scenario_page_lists_every_line_with_a_valid_example() {
    const NODES: &str = "nodes p1 p2 a1 a2 a3";
    let page = page("scenarios.md");
    let [cluster, steps, outcomes] = &tables(&page)[..] else { panic!("expected 3 tables") };

    let mut keywords = BTreeSet::new();
    for (rows, example_column) in [(cluster, 2), (steps, 1)] {
        for row in rows {
            let keyword = row.key().split(' ').next().unwrap();
            let example = row.code(example_column)[0];
            assert!(example.starts_with(keyword), "`{example}` is not an example of `{keyword}`");
            let text = if keyword == "nodes" { example.to_owned() } else { format!("{NODES}\n{example}") };
            assert_eq!(Scenario::read(&text).err(), None, "{example}");
            keywords.insert(keyword.to_owned());
        }
    }
    assert_eq!(keywords, expected_words("xxxxxxxx"), "the documented and the accepted keywords");
    assert_eq!(names(outcomes), expected_words(&format!("{NODES}\ncrash a1 xxxxxxxx")));
}

fn labs() -> Vec<Folder> {
    let labs: Vec<Folder> =
        course_run::workspace::files::entries(&root()).iter().filter_map(|path| Folder::read(path)).collect();
    assert!(!labs.is_empty());
    labs
}

fn has_attribute(attributes: &[syn::Attribute], arguments: &str) -> bool {
    let mut lists = attributes.iter().filter_map(|attribute| attribute.meta.require_list().ok());
    lists.any(|list| list.path.is_ident("serde") && list.tokens.to_string().replace(' ', "") == arguments)
}

/// Returns the keys of each table that the lab's experiment files have. Such a table is a struct with
/// `#[serde(default, deny_unknown_fields)]`. Reading the source spares this test from building every lab.
fn tables_in_source(lab: &Folder) -> BTreeSet<BTreeSet<String>> {
    let mut tables = BTreeSet::new();
    let sources = lab.path.join("src");
    for file in files::list_recursive(&sources).unwrap() {
        let text = fs::read_to_string(sources.join(&file)).unwrap_or_default();
        if !file.ends_with(".rs") || !text.contains("deny_unknown_fields") {
            continue;
        }
        for item in syn::parse_file(&text).unwrap().items {
            if let syn::Item::Struct(table) = item
                && has_attribute(&table.attrs, "default,deny_unknown_fields")
            {
                let fields = table.fields.iter().filter(|field| !has_attribute(&field.attrs, "skip"));
                tables.insert(fields.map(|field| field.ident.as_ref().unwrap().to_string()).collect());
            }
        }
    }
    tables
}

#[test]
fn roles_page_lists_every_key_of_every_lab() {
    let page = page("roles.md");
    for lab in labs() {
        let tables = tables(section(&page, &format!("## {}", lab.name)));
        let documented: BTreeSet<_> = tables.iter().map(|rows| names(rows)).collect();
        assert_eq!(
            documented,
            tables_in_source(&lab),
            "the documented and the declared keys of {}",
            lab.name
        );
    }
}

/// Runs a lab's `nodes` command on an experiment, and returns the roles that it prints.
fn printed_roles(lab: &Folder, experiment: &Table) -> Result<serde_json::Value, String> {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("experiment.toml");
    fs::write(&file, experiment.to_string()).unwrap();

    let program = Path::new(env!("CARGO_BIN_EXE_course")).with_file_name(&lab.topic);
    let output = Command::new(&program).args(["nodes", "--json", "--experiment"]).arg(&file).output();
    let output = output.unwrap_or_else(|error| panic!("{}: {error}; next: cargo build", program.display()));
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).into_owned());
    }
    Ok(serde_json::from_slice::<serde_json::Value>(&output.stdout).unwrap()["roles"].take())
}

/// Checks one table of a lab's section. `subsection` is a protocol, a nested table such as `[roles.raft]`, or
/// empty.
fn check_roles(lab: &Folder, subsection: &str, rows: &mut [Row]) {
    let nested = subsection.strip_prefix("[roles.").map(|name| name.trim_end_matches(']'));
    let roles = |mut keys: Table| {
        // Without this key, lab 12 would derive its `begins`, which the page describes below its table.
        let mut experiment = with(Table::new(), "faults", Vec::<String>::new().into());
        if let Some(protocol) = keys.remove("protocol") {
            experiment.insert("protocol".into(), protocol);
        }
        if let Some(name) = nested {
            keys = with(Table::new(), name, keys.into());
        } else if !subsection.is_empty() {
            experiment.insert("protocol".into(), subsection.into());
        }
        printed_roles(lab, &with(experiment, "roles", keys.into()))
    };

    // A program does not print the default of a key that is an `Option`, so that cannot be compared.
    let defaults = roles(Table::new()).unwrap();
    let defaults = nested.map_or(&defaults, |name| &defaults[name]);
    for row in rows.iter_mut() {
        if defaults[row.key()].is_null() {
            row.0[2] = "not printed".to_owned();
        }
    }
    check_table(&format!("{} {subsection}", lab.name), rows, &|keys| Ok(roles(keys)?.to_string()));
}

#[test]
#[ignore = "needs the programs of all labs, which `cargo build` builds"]
fn roles_page_has_the_defaults_of_the_programs_and_valid_examples() {
    let page = page("roles.md");
    for lab in labs() {
        for (index, text) in section(&page, &format!("## {}", lab.name)).split("\n### ").enumerate() {
            let subsection = if index == 0 { "" } else { code_spans(text)[0] };
            for mut rows in tables(text) {
                check_roles(&lab, subsection, &mut rows);
            }
        }
    }
}
