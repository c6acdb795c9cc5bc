//! The command `pubsub matrix`: its table and its figures.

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
    let rows: Vec<Vec<&str>> = table.lines().map(|line| line.split(',').collect()).collect();
    let column = |name: &str| rows[0].iter().position(|column| *column == name).expect("it is in the head");
    assert_eq!(rows.len(), 1 + 36, "a row for each directory, way and contract:\n{table}");
    let published = column("published");
    assert!(
        rows[1..].iter().all(|row| row[published] == rows[1][published]),
        "all have the same load:\n{table}"
    );
    let twice = column("twice");
    assert!(rows[1..].iter().all(|row| row[twice] == "0"), "no sample is heard twice:\n{table}");
    let number = |row: &[&str], name| row[column(name)].parse::<u64>().expect("it is a number");
    for row in rows[1..].iter().filter(|row| row[column("contract")] != "none") {
        assert_eq!(number(row, "missed"), 0, "lost samples come again: {row:?}");
    }
    let costs: std::collections::BTreeSet<u64> =
        rows[1..].iter().step_by(3).map(|row| number(row, "messages")).collect();
    assert_eq!(costs.len(), 12, "each directory and each way has messages of its own:\n{table}");
    let names = String::from_utf8_lossy(&ended.stdout);
    let figures: Vec<&str> = names.lines().filter(|name| name.ends_with(".svg")).collect();
    assert_eq!(figures.len(), 7, "{names}");
    for figure in figures {
        let text = std::fs::read_to_string(figure).expect("it was written");
        assert!(text.contains("</svg>") && !text.contains("NaN"), "{figure}");
    }
}
