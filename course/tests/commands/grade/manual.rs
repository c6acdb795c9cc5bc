//! Tests the design document in a student's report, and manual points from the command line.

use super::{Class, FILE, require_sandbox};
use std::fs;

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn report_shows_the_design_with_the_rubric_and_the_manual_points() {
    require_sandbox();
    let class = Class::new();
    let rubric =
        "### Design rubric\n\n| Criterion | 4 points |\n|---|---|\n| State | All is explained. |\n\n---\n\n";
    class.course.split_handout();
    class.course.replace("01-counter/background.md", "---\n\n", rubric);
    let right = class.course.read(FILE);
    class.submit(&format!("anna_1001_50_work/{FILE}"), &right);
    class.submit("anna_1001_50_work/01-counter/src/design/DESIGN.md", "# Mine\n<script>one</script>\n");
    class.submit("boben_1002_51_counter.rs", &right);
    class.submit("boben_1002_52_DESIGN.md", "First attempt");
    class.submit("boben_1002_53_DESIGN-1.md", "Second attempt");
    class.submit(&format!("cy_1003_54_work/{FILE}"), &right);
    class.submit("cy_1003_54_work/02-other/src/DESIGN.md", "Another lab");
    class.grade(&["--lab", "1"]).expect(0, &["3 submissions"]);

    let report = |name: &str| class.result(&format!("students/{name}/index.html"));
    assert!(report("anna_1001").contains("<pre># Mine\n&lt;script&gt;one"), "{}", report("anna_1001"));
    assert!(report("anna_1001").contains("<td>All is explained.</td>"));
    assert!(!report("anna_1001").contains("All pages"), "the rubric includes the page's closing links");
    assert!(report("boben_1002").contains("Second attempt"));
    assert!(report("cy_1003").contains("No DESIGN.md was submitted"));
    class.expect_points(&[("anna_1001", 6), ("boben_1002", 6), ("cy_1003", 6)]);

    let manual = class.path("manual.csv");
    let arguments = ["grade", "--manual", &manual, "--out", &class.path("results")];
    fs::write(&manual, "student,design/4\nanna,3\nanne,1\n").unwrap();
    class.course.course(&arguments).expect_usage_error(&["line 3: `anne` matches no student"]);
    fs::write(&manual, "student,design/4,comment\nanna,1,\"Late\nbut, good\ncy,2,copied\"\n").unwrap();
    class.course.course(&arguments).expect_usage_error(&["line 4: this row for `cy`"]);
    fs::write(&manual, "\u{feff}student;design/4;comment\r\nanna;3,5;<b>Good\r\n").unwrap();
    class.course.course(&arguments).expect(0, &["total/10", "9.5"]);

    // A new design is shown without testing the unchanged code again.
    class.submit("anna_1001_50_work/01-counter/src/design/DESIGN.md", "Revised");
    assert!(class.grade(&[]).expect(0, &["9.5"]).stderr.contains("Cached anna"));
    for text in ["Revised", "9.5 of 10 points", "3.5/4", "&lt;b&gt;Good"] {
        assert!(report("anna_1001").contains(text), "{text}: {}", report("anna_1001"));
    }
}
