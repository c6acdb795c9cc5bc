//! Tests that a name matches in every Unicode normal form.

use super::*;
use unicode_normalization::UnicodeNormalization;

fn normal_forms(name: &str) -> [String; 4] {
    [name.nfc().collect(), name.nfd().collect(), name.nfkc().collect(), name.nfkd().collect()]
}

#[test]
fn upload_roster_and_manual_points_match_in_any_form() {
    for forms in ["Zoë Müller", "김 민준", "Zoë Dĳk"].map(normal_forms) {
        for (on_roster, other) in forms.iter().flat_map(|one| forms.iter().map(move |other| (one, other))) {
            let results = Results::new();
            let roster = format!(
                "Student,ID,Section,Paxos (77)\nPoints Possible,,,6\n{on_roster},1001,A,\nZoe Muller,1002,A,\n"
            );
            let manual = format!("name,late\n{on_roster},-1\n");
            let flags = Flags {
                roster: Some(&roster),
                assignment: Some("Paxos"),
                manual: &[&manual],
                overwrite: false,
            };

            results.run(&[(other, 6)], flags).unwrap();

            let exported = results.read("canvas.csv");
            assert!(
                exported.contains(",1001,,5\n") && exported.contains(",1002,,0\n"),
                "{other:?}: {exported}"
            );
        }
    }
}

#[test]
fn stored_result_and_manual_points_follow_an_upload_in_another_form() {
    let [composed, decomposed, ..] = normal_forms("Zoë");
    let results = Results::new();
    results.run(&[(&decomposed, 2)], Flags { manual: &["name,late\nZoë,-1\n"], ..Flags::default() }).unwrap();
    // An earlier release saved the key as the upload spelled it.
    let saved = results.read(saved::MANUAL_POINTS).replace(&composed, &decomposed);
    fs::write(results.folder.path().join(saved::MANUAL_POINTS), saved).unwrap();

    results.grade(&[(&composed, 6)], None, None).unwrap();

    let stored = serde_json::from_str(&results.read("results.json")).unwrap();
    assert_eq!(stored::totals(&stored), [(composed, Points::from(5))].into());
}
