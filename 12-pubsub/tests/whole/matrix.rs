//! The command `pubsub matrix`: its table and its figures.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;

#[test]
fn matrix_has_a_row_for_each_run_and_seven_figures() {
    let out = Path::new(env!("CARGO_TARGET_TMPDIR")).join("matrix");
    let _ = std::fs::remove_dir_all(&out);
    let mut command = Command::new(env!("CARGO_BIN_EXE_pubsub"));
    let ended = command
        .args(["matrix", "--seeds", "1", "--nodes", "20", "--out"])
        .arg(&out)
        .output()
        .expect("it starts");
    assert!(ended.status.success(), "{}", String::from_utf8_lossy(&ended.stderr));
    let table = std::fs::read_to_string(out.join("matrix.csv")).expect("it was written");
    let rows: Vec<BTreeMap<String, String>> = csv::Reader::from_reader(table.as_bytes())
        .deserialize()
        .map(|row| row.expect("it is a row"))
        .collect();
    assert_eq!(rows.len(), 36, "a row for each directory, way and contract:\n{table}");
    for row in &rows {
        assert_eq!([&row["published"], &row["twice"]], ["450", "0"], "one load, no sample twice: {row:?}");
        assert!(row["roles.contract"] == "none" || row["missed"] == "0", "lost samples come again: {row:?}");
    }
    let costs: BTreeSet<&String> = rows.iter().step_by(3).map(|row| &row["messages"]).collect();
    assert_eq!(costs.len(), 12, "each directory and each way has messages of its own:\n{table}");
    let names = String::from_utf8_lossy(&ended.stdout);
    let figures: Vec<&str> = names.lines().filter(|name| name.ends_with(".svg")).collect();
    assert_eq!(figures.len(), 7, "{names}");
    for figure in figures {
        let text = std::fs::read_to_string(figure).expect("it was written");
        assert!(text.contains("</svg>") && !text.contains("NaN"), "{figure}");
    }
}
