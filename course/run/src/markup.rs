//! Text within HTML and XML.

/// Text that is shown as it is. Characters that XML does not allow become a replacement.
pub fn escaped(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for letter in text.chars() {
        match letter {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '"' => out.push_str("&quot;"),
            '\'' => out.push_str("&#39;"),
            '\n' | '\t' => out.push(letter),
            '\u{fffe}' | '\u{ffff}' => out.push('\u{fffd}'),
            letter if letter.is_control() => out.push('\u{fffd}'),
            letter => out.push(letter),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    #[test]
    fn nothing_of_it_is_markup() {
        assert_eq!(super::escaped("<b a='1'>&\"\u{1b}\n"), "&lt;b a=&#39;1&#39;&gt;&amp;&quot;\u{fffd}\n");
    }
}
