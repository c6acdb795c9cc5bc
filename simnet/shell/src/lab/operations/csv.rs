//! Formats the cells of CSV files, so that a spreadsheet does not evaluate text as a formula.

/// The characters after which a spreadsheet may start a new cell. Excel does so at a semicolon in many locales.
const CELL_ENDS: [char; 2] = [';', '\n'];

/// Formats one cell. It is protected against formulas, and quoted if it has a comma, a quotation mark or a line break.
pub fn cell(text: &str) -> String {
    let text = protect(text);
    if text.contains([',', '"', '\n', '\r']) { format!("\"{}\"", text.replace('"', "\"\"")) } else { text }
}

/// Formats one row, with its line break.
pub fn line(cells: &[String]) -> String {
    let formatted: Vec<String> = cells.iter().map(|text| cell(text)).collect();
    formatted.join(",") + "\n"
}

/// Puts `'` before whatever a spreadsheet would evaluate in `text`. A number such as `-1.5` stays unchanged.
pub fn protect(text: &str) -> String {
    if is_number(text) {
        return text.to_string();
    }
    let mut protected = String::new();
    for piece in text.split_inclusive(CELL_ENDS) {
        if is_formula(piece) {
            protected.push('\'');
        }
        protected.push_str(piece);
    }
    protected
}

/// Returns the text that [`cell`] was given, from the `value` that a CSV parser has read.
pub fn unprotect(value: &str) -> String {
    let mut text = String::new();
    for piece in value.split_inclusive(CELL_ENDS) {
        match piece.strip_prefix('\'') {
            Some(rest) if is_formula(rest) => text.push_str(rest),
            _ => text.push_str(piece),
        }
    }
    text
}

/// Text that only looks protected, such as `'=x`, counts too, so that [`unprotect`] leaves its own `'` in place.
fn is_formula(piece: &str) -> bool {
    piece.trim_start_matches([' ', '"', '\'']).starts_with(['=', '+', '-', '@', '\t', '\r'])
}

fn is_number(text: &str) -> bool {
    let number = text.trim_suffix('%');
    // Rust also parses `-inf` and `-nan`.
    number.contains(|c: char| c.is_ascii_digit()) && number.parse::<f64>().is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cells_are_quoted_and_formulas_are_protected() {
        let cells = ["a", "b,c", "say \"x\"", "=1+1", "a;@b", "-1+1", "-inf"].map(String::from);
        assert_eq!(line(&cells), "a,\"b,c\",\"say \"\"x\"\"\",'=1+1,a;'@b,'-1+1,'-inf\n");
    }

    #[test]
    fn numbers_stay_unchanged() {
        for number in ["-1.5", "-0.125", "-1.000", "+5", "-1e-3", "-5%", "-5000000000", "-.5"] {
            assert_eq!(cell(number), number);
        }
    }

    #[test]
    fn every_short_text_is_restored() {
        let mut texts = vec![String::new()];
        for _ in 0..5 {
            let longer = texts.iter().flat_map(|text| "'=-1; x".chars().map(move |c| format!("{text}{c}")));
            texts = longer.collect();
            for text in &texts {
                assert_eq!(unprotect(&protect(text)), *text);
            }
        }
    }
}
