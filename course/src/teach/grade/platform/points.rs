//! Manual points and scores on a learning platform, which may have 2 decimal places.

use serde::{Deserialize, Serialize};
use serde_json::Number;
use std::fmt;
use std::ops::Add;

/// A score in hundredths of a point. It is displayed with a decimal point, and without trailing zeros.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "Number", try_from = "Number")]
pub struct Points(i64);

impl Points {
    /// No points.
    pub const ZERO: Points = Points(0);

    /// Parses a positive score as a spreadsheet may write it, such as `20`, `1,000.00` or `12,5`. Returns `None` for
    /// anything else, including `1.000`, which may mean 1 or 1000.
    pub fn parse(cell: &str) -> Option<Self> {
        Self::parse_signed(cell).filter(|points| points.0 > 0)
    }

    /// Like [`parse`](Self::parse), but also accepts 0 and negative scores. Further decimal places are rounded.
    pub fn parse_signed(cell: &str) -> Option<Self> {
        let (sign, digits) = match cell.strip_prefix(['-', '−', '–']) {
            Some(digits) => (-1, digits),
            None => (1, cell),
        };
        let (whole, fraction) = digits.rsplit_once(['.', ',']).unwrap_or((digits, ""));
        let is_ambiguous = whole.len() == 1 && whole != "0" && fraction.len() == 3;
        let is_grouped_correctly = whole.split(is_thousands_separator).skip(1).all(|group| group.len() == 3);
        if is_ambiguous || !is_grouped_correctly || !fraction.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        let whole: u32 = match whole {
            "" if !fraction.is_empty() => 0,
            whole => whole.replace(is_thousands_separator, "").parse().ok()?,
        };
        let thousandths: i64 = format!("{fraction:0<3}").get(..3)?.parse().ok()?;
        Some(Points(sign * (i64::from(whole) * 100 + (thousandths + 5) / 10)))
    }

    /// Returns the share `earned / possible` of this score, rounded to the nearest hundredth.
    pub fn share(self, earned: Points, possible: Points) -> Self {
        let possible = i128::from(possible.0.max(1));
        let share = (i128::from(self.0) * i128::from(earned.0) + possible / 2) / possible;
        Points(i64::try_from(share).unwrap_or(i64::MAX))
    }
}

impl Add for Points {
    type Output = Points;

    fn add(self, other: Points) -> Points {
        Points(self.0.saturating_add(other.0))
    }
}

impl From<Points> for Number {
    fn from(points: Points) -> Self {
        points.to_string().parse().expect("points are displayed as a JSON number")
    }
}

impl TryFrom<Number> for Points {
    type Error = String;

    fn try_from(number: Number) -> Result<Self, String> {
        Points::parse_signed(&number.to_string()).ok_or_else(|| format!("{number} is not a number of points"))
    }
}

impl From<u32> for Points {
    fn from(whole: u32) -> Self {
        Points(i64::from(whole) * 100)
    }
}

impl fmt::Display for Points {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.0 < 0 { "-" } else { "" };
        let hundredths = self.0.unsigned_abs();
        let fraction = format!(".{:02}", hundredths % 100);
        write!(f, "{sign}{}{}", hundredths / 100, fraction.trim_end_matches('0').trim_end_matches('.'))
    }
}

/// Whether some locale groups the digits of a number with `character`.
pub fn is_thousands_separator(character: char) -> bool {
    character.is_whitespace() || matches!(character, ',' | '.' | '\'' | '’')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scores_are_read_in_any_locale() {
        for (cell, score) in
            [("20", "20"), ("1,000.00", "1000"), ("100.000", "100"), ("12,5", "12.5"), ("7.05000", "7.05")]
        {
            assert_eq!(Points::parse(cell).unwrap().to_string(), score);
        }
        assert_eq!(["", "0.00", "1.000", "1.25E+1", "(read only)"].map(Points::parse), [None; 5]);
    }

    #[test]
    fn signed_scores_survive_json() {
        for (cell, score) in [("0.00", "0"), ("-0,5", "-0.5"), ("+2", "2"), (".5", "0.5"), ("6.6667", "6.67")]
        {
            let points = Points::parse_signed(cell).unwrap();
            assert_eq!(serde_json::to_string(&points).unwrap(), score);
            assert_eq!(serde_json::from_str::<Points>(score).unwrap(), points);
        }
        assert_eq!(["-", "--1", "1 2", "1.2.3", "17/20"].map(Points::parse_signed), [None; 5]);
    }
}
