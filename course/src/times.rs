//! How long a test of a student's may take: a multiple of the solution's time, so that an endless loop costs seconds.
//!
//! `cargo course check --parts --times` measures the solution, and writes `times.json` into the lab's folder.

use crate::lab::Lab;
use crate::workspace::files;
use std::collections::BTreeMap;
use std::time::Duration;

/// The list's name in a lab's folder: the seconds that the solution takes in each test, rounded up.
pub const FILE: &str = "times.json";

/// The seconds by the test's name.
pub type Times = BTreeMap<String, u64>;

/// A test may take so many times as long as the solution does: students have slower machines, and failing runs are shortened.
pub const MULTIPLE: u32 = 20;

/// The list of a lab, when it has one.
pub fn read(lab: &Lab) -> Option<Times> {
    files::read_json(&lab.folder.path.join(FILE))
}

/// How long a test may take; `None` when nobody has measured the solution in it.
pub fn limit(times: Option<&Times>, test: &str) -> Option<Duration> {
    Some(Duration::from_secs(*times?.get(test)?) * MULTIPLE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn test_may_take_a_multiple_of_the_solutions_time() {
        let times = Times::from([("long".to_owned(), 4)]);
        let seconds = |times, test| limit(times, test).map(|limit| limit.as_secs());
        assert_eq!(seconds(Some(&times), "long"), Some(80));
        assert_eq!(
            [seconds(Some(&times), "new"), seconds(None, "long")],
            [None, None],
            "nobody has measured"
        );
    }
}
