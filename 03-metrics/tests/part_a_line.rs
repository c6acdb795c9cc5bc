//! Part A: encoding and parsing InfluxDB's line protocol.

mod labeled;

use labeled::expect_labeled;
use metrics::line::escape::{escape, unescape};
use metrics::line::{
    Element, KEY_SEPARATOR_BYTES, LineError, MAX_KEY_BYTES, MAX_LINE_BYTES, MAX_TEXT_BYTES, Precision,
    number, parse, parse_in, write, write_in,
};
use metrics::{Point, Value};
use proptest::prelude::*;
use simnet::rule::{expect, expect_ok, expect_that};

fn line(point: &Point) -> String {
    expect_ok("a valid point can be encoded", "a line", write(point))
}

fn read(line: &str) -> Point {
    let read = expect_ok(format!("`{line}` is a valid line"), "a point", parse(line));
    read.unwrap_or_else(|| {
        panic!("rule broken: `{line}` is a valid line\n  expected: a point\n  got: Ok(None)")
    })
}

fn escaped(text: &str, element: Element) -> String {
    let mut line = String::new();
    escape(text, element, &mut line);
    line
}

/// Each element escapes exactly the characters that the specification lists for it.
#[test]
fn part_a_each_element_escapes_exactly_its_special_characters() {
    let rule =
        "a measurement escapes comma and space; keys and tag values also `=`; a string escapes `\"` and `\\`";
    expect(rule, r"a\,\ =".to_string(), escaped("a, =", Element::Measurement));
    for element in [Element::TagKey, Element::TagValue, Element::FieldKey] {
        expect(rule, r"a\,\ \=".to_string(), escaped("a, =", element));
    }
    expect(rule, r#"a, =\"b\" \\c\\n"#.to_string(), escaped(r#"a, ="b" \c\n"#, Element::Text));
    expect(
        "other characters are not escaped",
        r#"'"ü🚀#"#.to_string(),
        escaped(r#"'"ü🚀#"#, Element::TagValue),
    );

    for element in [Element::Measurement, Element::TagKey, Element::TagValue, Element::FieldKey] {
        let text = "#\"'\t\u{a0}_";
        expect(
            format!("other characters are not escaped in a {element}"),
            text.to_string(),
            escaped(text, element),
        );
    }
}

/// Backslashes survive encoding, and are parsed as in the specification's table.
#[test]
fn part_a_backslashes_survive_escaping_and_unescaping() {
    let rule = "a backslash is doubled only before a backslash, before a special character, or at the end";
    for (text, line) in
        [(r"C:\temp", r"C:\temp"), (r"\\", r"\\\\"), (r"a\", r"a\\"), (r"a\,b", r"a\\\,b"), (r"\ ", r"\\\ ")]
    {
        for element in [Element::Measurement, Element::TagKey, Element::TagValue, Element::FieldKey] {
            expect(format!("{rule}; {element} `{text}`"), line.to_string(), escaped(text, element));
        }
    }
    // The specification's table of how many backslashes are written, and how many are read.
    for (written, read) in [(1, 1), (2, 1), (3, 2), (4, 2), (5, 3), (6, 3)] {
        let written = "\\".repeat(written);
        let (text, length) = unescape(&written, Element::TagValue);
        expect(format!("`{written}` is unescaped as in the specification's table"), "\\".repeat(read), text);
        expect(format!("`unescape` consumes every byte of `{written}`"), written.len(), length);
    }

    let rule = "`=` is not special in a measurement, so a backslash before it is literal";
    expect(rule, r"a\=b".to_string(), escaped(r"a\=b", Element::Measurement));
    expect(rule, r"a\=b".to_string(), unescape(r"a\=b", Element::Measurement).0);
}

/// `unescape` stops at the first unescaped special character, and reports how many bytes it consumed.
#[test]
fn part_a_unescape_stops_at_first_unescaped_special_character() {
    let rule = "an element ends before the first unescaped special character";
    for (rest, element, text, length) in [
        ("cpu,host=a v=1", Element::Measurement, "cpu", 3),
        (r"my\ cpu v=1", Element::Measurement, "my cpu", 7),
        ("a=b v=1", Element::Measurement, "a=b", 3),
        (r"k\=e\,y=v", Element::TagKey, "k=e,y", 7),
        (r"a\\,b=c", Element::TagValue, r"a\", 3),
        (r#"say \"no\"","#, Element::Text, r#"say "no""#, 10),
        (r#"C:\\" 5"#, Element::Text, r"C:\", 4),
        ("all", Element::FieldKey, "all", 3),
        ("", Element::FieldKey, "", 0),
        (",a", Element::TagValue, "", 0),
        ("ü🚀,a", Element::TagValue, "ü🚀", 6),
        (r"a\ ü", Element::TagValue, "a ü", 5),
        (r#"a\"b c"#, Element::TagValue, r#"a\"b"#, 4),
        (r#"C:\temp\new" 5"#, Element::Text, r"C:\temp\new", 11),
        (r#"a\,b" 5"#, Element::Text, r"a\,b", 4),
    ] {
        expect_labeled(
            format!("{rule}; {element} in `{rest}`"),
            "text, bytes consumed",
            (text.to_string(), length),
            unescape(rest, element),
        );
    }
}

/// Floats, the full ranges of signed and unsigned integers, and all ten spellings of booleans are parsed.
#[test]
fn part_a_float_integer_and_boolean_field_values_are_parsed() {
    let rule = |text| format!("`{text}` is a valid value");
    for word in ["t", "T", "true", "True", "TRUE"] {
        expect(rule(word), Some(Value::Boolean(true)), number::parse(word));
    }
    for word in ["f", "F", "false", "False", "FALSE"] {
        expect(rule(word), Some(Value::Boolean(false)), number::parse(word));
    }
    for (text, value) in [
        ("1", Value::Float(1.0)),
        ("1.0", Value::Float(1.0)),
        ("-1.234456e+78", Value::Float(-1.234_456e78)),
        ("1E-3", Value::Float(0.001)),
        ("-12485903i", Value::Integer(-12_485_903)),
        ("-9223372036854775808i", Value::Integer(i64::MIN)),
        ("9223372036854775807i", Value::Integer(i64::MAX)),
        ("0u", Value::Unsigned(0)),
        ("0i", Value::Integer(0)),
        ("9007199254740993i", Value::Integer((1 << 53) + 1)),
        ("9007199254740993u", Value::Unsigned((1 << 53) + 1)),
        ("18446744073709551615u", Value::Unsigned(u64::MAX)),
    ] {
        expect(rule(text), Some(value), number::parse(text));
    }
}

/// Near misses such as `NaN`, `+1i` and `1e999` are rejected.
#[test]
fn part_a_malformed_field_values_are_rejected() {
    for text in [
        "",
        "i",
        "u",
        "-",
        "-i",
        "-1u",
        "+1i",
        "+1u",
        "1.5i",
        "1e3u",
        "9223372036854775808i",
        "18446744073709551616u",
        "NaN",
        "nan",
        "inf",
        "-Infinity",
        "tRuE",
        "yes",
        "1_000",
        "0x10",
        "1.2.3",
        "'a'",
        "1e999",
        "1ii",
        "1 ",
        " 1",
        "1uu",
        "1I",
        "1U",
        "--1i",
        "-9223372036854775809i",
        "-1e999",
        "1e",
        "tr",
        "falsey",
        "1ü",
    ] {
        expect(format!("`{text}` is not a valid value"), None, number::parse(text));
    }
}

/// Finite floats survive encoding and parsing bit for bit; NaN and the infinities are rejected.
#[test]
fn part_a_floats_round_trip_bit_for_bit() {
    let examples = [
        0.0,
        -0.0,
        1.0,
        -1.5,
        0.1,
        1e-5,
        9.9e-6,
        1e15,
        1e16,
        1e300,
        -1e300,
        f64::MAX,
        f64::MIN_POSITIVE,
        5e-324,
        1.0 / 3.0,
    ];
    // At each magnitude, a negative number with 17 digits has the longest text.
    let longest =
        (-40..=40).map(|exponent| format!("-1.2345678901234567e{exponent}").parse::<f64>().expect("a float"));

    for value in examples.into_iter().chain(longest) {
        let text = expect_ok("a finite float can be formatted", "its text", number::float(value, "f"));
        let read = number::parse(&text);
        let is_identical = matches!(read, Some(Value::Float(read)) if read.to_bits() == value.to_bits());
        let rule = format!("a formatted float parses back to the same bits; it was formatted as `{text}`");
        expect_that(rule, &format!("Some(Float({value:?}))"), is_identical, read);
        expect_that(
            "very large and very small floats use an exponent",
            "at most 30 characters",
            text.len() <= 30,
            &text,
        );
    }
    for value in [f64::NAN, f64::INFINITY, f64::NEG_INFINITY] {
        let error = LineError::NotANumber("f".into(), value.to_string());
        expect("NaN and the infinities cannot be encoded", Err(error), number::float(value, "f"));
    }
    for (value, text) in [(100.0, "100"), (0.5, "0.5"), (-0.5, "-0.5")] {
        expect(
            "an ordinary float has the shortest plain form",
            Ok(text.to_string()),
            number::float(value, "f"),
        );
    }
}

/// Timestamps convert to and from all four precisions, and round toward the past.
#[test]
fn part_a_timestamps_convert_to_and_from_each_precision() {
    use Precision::{Microseconds, Milliseconds, Nanoseconds, Seconds};
    let rule = "a timestamp is converted between its precision and nanoseconds";
    for (precision, time_ns) in
        [(Seconds, 7_000_000_000), (Milliseconds, 7_000_000), (Microseconds, 7_000), (Nanoseconds, 7)]
    {
        let rule = &format!("{rule}; 7 {precision} is {time_ns} ns");
        expect(rule, Ok(time_ns), precision.to_ns(7));
        expect(rule, Ok(7), precision.from_ns(time_ns));
        expect(
            rule,
            Ok(Some(time_ns)),
            parse_in("m f=1 7", precision).map(|point| point.and_then(|point| point.time_ns())),
        );
        let written = write_in(&Point::new("m").field("f", 1_i64).at(time_ns), precision);
        expect(rule, Ok("m f=1i 7".to_string()), written);
    }
    expect("a timestamp is rounded down; -1 ns in seconds", Ok(-1), Seconds.from_ns(-1));
    expect("a timestamp is rounded down; 1999999999 ns in seconds", Ok(1), Seconds.from_ns(1_999_999_999));
    expect(
        "a whole number of seconds is not rounded; -2000000000 ns",
        Ok(-2),
        Seconds.from_ns(-2_000_000_000),
    );

    for (precision, time_ns, time) in [
        (Milliseconds, -1_000_001, -2),
        (Microseconds, -1, -1),
        (Nanoseconds, -1, -1),
        (Seconds, 0, 0),
        (Microseconds, 1_790_000_000_000_000_999, 1_790_000_000_000_000),
    ] {
        expect(
            format!("a timestamp is rounded down; {time_ns} ns in {precision}"),
            Ok(time),
            precision.from_ns(time_ns),
        );
    }

    let point = Point::new("m").field("f", 1_i64);
    let rule = "a line has the rounded timestamp, even if that is 0 or negative";
    expect(rule, Ok("m f=1i 0".to_string()), write_in(&point.clone().at(0), Seconds));
    expect(rule, Ok("m f=1i -1".to_string()), write_in(&point.at(-1), Seconds));

    for (line, precision) in [("m f=1 9223372037", Seconds), ("m f=1 9223372036854775807", Nanoseconds)] {
        let got = parse_in(line, precision);
        let rule = format!("a line with a timestamp outside TIMES_NS is an error; `{line}` in {precision}");
        expect_that(rule, "Err(Time(..))", matches!(got, Err(LineError::Time(..))), &got);
    }
}

/// Timestamps outside the database's range are errors, and no conversion overflows.
#[test]
fn part_a_timestamp_out_of_range_is_rejected() {
    let last = 9_223_372_036_854_775_806;
    expect("the last timestamp of TIMES_NS is valid", Ok(last), Precision::Nanoseconds.to_ns(last));
    expect("the first timestamp of TIMES_NS is valid", Ok(-last), Precision::Nanoseconds.from_ns(-last));
    expect("the last timestamp of TIMES_NS is valid", Ok(last), Precision::Nanoseconds.from_ns(last));
    expect("the first timestamp of TIMES_NS is valid", Ok(-last), Precision::Nanoseconds.to_ns(-last));
    for (precision, time) in [
        (Precision::Nanoseconds, i64::MAX),
        (Precision::Nanoseconds, i64::MIN),
        (Precision::Nanoseconds, -last - 1),
        (Precision::Seconds, 9_223_372_037),
        (Precision::Seconds, -9_223_372_037),
        (Precision::Microseconds, last),
        (Precision::Milliseconds, i64::MIN),
    ] {
        let error = LineError::Time(time.to_string(), precision);
        expect("a timestamp outside TIMES_NS is an error", Err(error), precision.to_ns(time));
    }
    for time_ns in [i64::MAX, i64::MIN, -last - 1] {
        for precision in [Precision::Seconds, Precision::Nanoseconds] {
            let rule = format!("a timestamp outside TIMES_NS is an error; {time_ns} ns in {precision}");
            let error = LineError::Time(time_ns.to_string(), Precision::Nanoseconds);
            expect(rule, Err(error), precision.from_ns(time_ns));
        }
    }
}

/// The examples of the specification are encoded byte for byte.
#[test]
fn part_a_points_encode_as_in_the_specification_examples() {
    let rule = "a line is the measurement, the sorted tags, the sorted fields and the timestamp";
    let point = Point::new("myMeasurement")
        .tag("tag2", "value2")
        .tag("tag1", "value1")
        .field("fieldKey", "fieldValue");
    let golden = r#"myMeasurement,tag1=value1,tag2=value2 fieldKey="fieldValue" 1556813561098000000"#;
    expect(rule, golden.to_string(), line(&point.at(1_556_813_561_098_000_000)));
    let point = Point::new("my Measurement").field("fieldKey", "string value");
    expect(rule, r#"my\ Measurement fieldKey="string value""#.to_string(), line(&point));
    let point = Point::new("myMeasurement")
        .tag("tag Key1", "tag Value1")
        .tag("tag Key2", "tag Value2")
        .field("fieldKey", 100.0);
    expect(
        rule,
        r"myMeasurement,tag\ Key1=tag\ Value1,tag\ Key2=tag\ Value2 fieldKey=100".to_string(),
        line(&point),
    );
    let point = Point::new("myMeasurement").field("fieldKey", "\"string\" within a string");
    expect(rule, r#"myMeasurement fieldKey="\"string\" within a string""#.to_string(), line(&point));
    let point = Point::new("m")
        .field("b", true)
        .field("u", 3_u64)
        .field("i", -3_i64)
        .field("f", 0.5)
        .field("a\\", "\\");
    expect(rule, r#"m a\\="\\",b=true,f=0.5,i=-3i,u=3u"#.to_string(), line(&point));
}

/// Each kind of point that cannot be encoded gives the matching error.
#[test]
fn part_a_unencodable_points_are_rejected() {
    let field = |point: Point| point.field("f", 1.0);
    let is = |error: fn(&LineError) -> bool, point: Point, what: &str| {
        let got = write(&point);
        let rule = "a point that cannot be encoded gives the matching error";
        expect_that(rule, &format!("{what} for {point:?}"), got.as_ref().is_err_and(error), &got);
    };
    is(|error| *error == LineError::NoFields, Point::new("m").tag("a", "b"), "NoFields");
    is(|error| *error == LineError::Empty(Element::Measurement), field(Point::new("")), "Empty(Measurement)");
    is(
        |error| *error == LineError::Empty(Element::TagKey),
        field(Point::new("m").tag("", "v")),
        "Empty(TagKey)",
    );
    is(
        |error| *error == LineError::Empty(Element::FieldKey),
        Point::new("m").field("", 1.0),
        "Empty(FieldKey)",
    );
    is(|error| matches!(error, LineError::Comment(_)), field(Point::new("#m")), "Comment");
    for point in [
        field(Point::new("_m")),
        field(Point::new("m").tag("_t", "v")),
        Point::new("m").field("_f", 1.0),
        field(Point::new("m").tag("time", "v")),
        Point::new("m").field("time", 1.0),
    ] {
        is(|error| matches!(error, LineError::Reserved(..)), point, "Reserved");
    }
    for point in [
        field(Point::new("a\nb")),
        field(Point::new("m").tag("a\r", "v")),
        field(Point::new("m").tag("a", "\n")),
        Point::new("m").field("f", "a\nb"),
        Point::new("m").field("f", "a\rb"),
        Point::new("m").field("f\n", 1.0),
    ] {
        is(|error| matches!(error, LineError::LineBreak(..)), point, "LineBreak");
    }
    is(|error| matches!(error, LineError::Control(..)), field(Point::new("\0m")), "Control");
    is(
        |error| matches!(error, LineError::NotANumber(..)),
        Point::new("m").field("f", f64::NAN),
        "NotANumber",
    );
    is(|error| matches!(error, LineError::Time(..)), field(Point::new("m").at(i64::MAX)), "Time");

    // A valid field or a timestamp does not make up for the mistake.
    is(|error| *error == LineError::NoFields, Point::new("m").at(1), "NoFields");
    is(
        |error| matches!(error, LineError::Comment(_)),
        field(Point::new("#m").tag("a", "b").at(1)),
        "Comment",
    );
    is(
        |error| matches!(error, LineError::NotANumber(key, _) if key == "g"),
        field(Point::new("m")).field("g", f64::INFINITY).field("h", 1.0),
        "NotANumber with the key `g`",
    );
    is(
        |error| matches!(error, LineError::Reserved(..)),
        field(Point::new("m")).field("time", 1.0),
        "Reserved",
    );
    is(
        |error| matches!(error, LineError::Reserved(..)),
        field(Point::new("m").tag("a", "b").tag("time", "v")),
        "Reserved",
    );
}

/// The limits on strings, index keys and lines are exact, both when encoding and when parsing.
#[test]
fn part_a_length_limits_are_exact_when_encoding_and_parsing() {
    let rule = "a string has at most 65,536 bytes, and an index key (measurement, tags, 4 bytes, field key) at most 65,535";
    let text = |length| Point::new("m").field("f", "x".repeat(length));
    expect_that(
        rule,
        "a line for a string of 65,536 bytes",
        write(&text(MAX_TEXT_BYTES)).is_ok(),
        "an error",
    );
    expect_that(
        rule,
        "an error for a string of 65,537 bytes",
        write(&text(MAX_TEXT_BYTES + 1)).is_err(),
        "a line",
    );
    let tag = |length: usize| Point::new("m").tag("t", "x".repeat(length)).field("f", 1.0);
    expect_that(rule, "a line for a key of 65,535 bytes", write(&tag(65_526)).is_ok(), "an error");
    expect_that(rule, "an error for a key of 65,536 bytes", write(&tag(65_527)).is_err(), "a line");
    let longer = tag(65_526).field("a", 1.0);
    expect_that(rule, "a line for two keys of 65,535 bytes each", write(&longer).is_ok(), "an error");
    expect_that(
        "the key limit applies to every field",
        "an error",
        write(&longer.field("aa", 1.0)).is_err(),
        "a line",
    );
    let long = |length| format!("m f=\"{}\"", "x".repeat(length));
    expect_that(
        rule,
        "a point for a string of 65,536 bytes",
        parse(&long(MAX_TEXT_BYTES)).is_ok(),
        "an error",
    );
    expect_that(
        rule,
        "an error for a string of 65,537 bytes",
        parse(&long(MAX_TEXT_BYTES + 1)).is_err(),
        "a point",
    );
    let read = |length| parse(&format!("m,t={} f=1", "x".repeat(length)));
    expect_that(rule, "a point for a key of 65,535 bytes", read(65_526).is_ok(), "an error");
    expect_that(rule, "an error for a key of 65,536 bytes", read(65_527).is_err(), "a point");
    let full =
        (10..25).fold(Point::new("m"), |point, at| point.field(format!("f{at}"), "x".repeat(MAX_TEXT_BYTES)));
    let rest = MAX_LINE_BYTES - line(&full).len() - ",g=\"\"".len();
    let longest = full.clone().field("g", "x".repeat(rest));
    let text = line(&longest);
    expect("a line of exactly 1 MiB can be written", MAX_LINE_BYTES, text.len());
    let is_rejected = write(&longest.clone().at(1)).is_err();
    expect_that("the timestamp counts toward the line limit", "an error", is_rejected, "a line");
    let broken = format!("{text}\n");
    expect_that(
        "the newline does not count toward the line limit",
        "the point",
        parse(&broken) == Ok(Some(longest)),
        "an error or a different point",
    );
    expect_that(
        "a line of more than 1 MiB cannot be written",
        "an error",
        write(&full.field("g", "x".repeat(rest + 1))).is_err(),
        "a line",
    );
    expect_that(
        "a line of more than 1 MiB cannot be parsed",
        "an error",
        parse(&"x".repeat(1 << 21)).is_err(),
        "a point",
    );
    check_what_the_limits_count();
    check_that_the_limits_count_encoded_bytes();
}

fn check_what_the_limits_count() {
    let quotes = Point::new("m").field("f", "\"".repeat(MAX_TEXT_BYTES));
    let rule = "the limit on a string applies to its text without the escapes";
    let written = expect_ok(rule, "a line for a string of 65,536 quotes", write(&quotes));
    expect_ok(rule, "a point for a string of 65,536 quotes", parse(&written));

    let rule = "the key limit applies to every field";
    let series = format!("m,t={}", "x".repeat(65_526));
    expect_ok(rule, "a point for two keys of 65,535 bytes each", parse(&format!("{series} a=1,b=1")));
    let is_rejected = parse(&format!("{series} a=1,bb=1")).is_err();
    expect_that(rule, "an error for a second key of 65,536 bytes", is_rejected, "a point");
}

/// Checks that `result` is `TooLong` if `excess` is positive, and `Ok` otherwise.
#[track_caller]
fn expect_limit<T>(rule: &str, excess: usize, result: Result<T, LineError>) {
    let got = result.map(|_| "accepted");
    if excess == 0 {
        expect(format!("{rule}; exactly at the limit"), Ok("accepted"), got);
    } else {
        let is_too_long = matches!(got, Err(LineError::TooLong { .. }));
        expect_that(format!("{rule}; {excess} byte over the limit"), "Err(TooLong { .. })", is_too_long, got);
    }
}

/// Each input is exactly at a limit, and then one byte over it.
fn check_that_the_limits_count_encoded_bytes() {
    for excess in [0, 1] {
        let rule = "the limit on a string counts bytes, not characters";
        let text = format!("ü{}", "x".repeat(MAX_TEXT_BYTES - "ü".len() + excess));
        expect_limit(rule, excess, write(&Point::new("m").field("f", text.as_str())));
        expect_limit(rule, excess, parse(&format!("m f=\"{text}\"")));

        let rule = "the key limit counts bytes after escaping, also for the first of two fields";
        let padding = "x".repeat(MAX_KEY_BYTES - r"m\ ü,t=\,a\=".len() - KEY_SEPARATOR_BYTES + excess);
        let point = Point::new("m ü").tag("t", ",").field(format!("a={padding}"), 1.0).field("b", 1.0);
        expect_limit(rule, excess, write(&point));
        expect_limit(rule, excess, parse(&format!(r"m\ ü,t=\, a\={padding}=1,b=1")));

        let rule = "the key limit also applies without tags, and does not count the spaces between sections";
        let key = "x".repeat(MAX_KEY_BYTES - "m".len() - KEY_SEPARATOR_BYTES + excess);
        expect_limit(rule, excess, write(&Point::new("m").field(key.as_str(), 1.0)));
        expect_limit(rule, excess, parse(&format!("  m   {key}=1")));
    }
}

/// Lines with escapes in every element or with extra spaces are parsed; comments and blank lines give no point.
#[test]
fn part_a_valid_lines_are_parsed_into_points() {
    let rule = "a line is parsed into its measurement, tags, fields and timestamp";
    expect(rule, Point::new("m").field("f", 1.0), read("m f=1"));
    expect(rule, Point::new("m").field("f", 1.0).at(-5), read("m f=1 -5\r\n"));
    expect(rule, Point::new("m").field("f", 1.0), read("m f=1 "));
    expect(rule, Point::new("m").field("f", 1.0), read("m f=1   "));
    expect(rule, Point::new("m").field("f", "").at(0), read(r#"m f="" 0"#));
    expect(
        "tags and fields may be in any order",
        Point::new("m").tag("a", "2").tag("b", "1").field("f", 4.0).field("g", 3.0),
        read("m,b=1,a=2 g=3,f=4"),
    );
    expect(
        "the parser accepts reserved names",
        Point::new("_m").tag("_t", "v").field("time", 1.0),
        read("_m,_t=v time=1"),
    );
    for spaced in ["  m f=1 7", "m   f=1 7", "m f=1   7", "m f=1 7  "] {
        expect(
            format!("extra spaces are ignored in `{spaced}`"),
            Point::new("m").field("f", 1.0).at(7),
            read(spaced),
        );
    }
    expect(
        rule,
        Point::new("m,x").tag("a=b", "c d").field("e,f", "g,h i=j"),
        read(r#"m\,x,a\=b=c\ d e\,f="g,h i=j""#),
    );
    expect(
        rule,
        Point::new("m").tag("t", "\"q\"").field("f", false).field("g", 2_u64),
        read("m,t=\"q\" f=F,g=2u"),
    );
    expect(
        rule,
        Point::new("myMeasurement").tag("tagKey", "🍭").field("fieldKey", "Launch 🚀").at(1),
        read("myMeasurement,tagKey=🍭 fieldKey=\"Launch 🚀\" 1"),
    );
    for comment in ["# a comment", "#m f=1", "   # c", "   ", "", "\n", "\r\n"] {
        expect(format!("{comment:?} is a comment or a blank line"), Ok(None), parse(comment));
    }
}

/// 24 syntax errors are reported at the right byte, and 7 empty elements are reported as empty.
#[test]
fn part_a_syntax_errors_are_reported_at_the_right_byte() {
    let at = |line: &str| match parse(line) {
        Err(LineError::Malformed { at, .. }) => at,
        got => panic!(
            "rule broken: a syntax error reports its position\n  expected: Malformed for `{line}`\n  got: {got:?}"
        ),
    };
    for (line, byte) in [
        ("m", 2),
        ("m,t", 4),
        ("m,t f=1", 4),
        ("m,t=v", 6),
        ("m f", 4),
        ("m f=", 5),
        ("m f=x", 5),
        ("m f=\"x", 7),
        ("m f=\"x\"y", 8),
        ("m f=\"x\"5", 8),
        ("m f=1 x", 7),
        ("m f=1 1.5", 7),
        ("m f=1  x", 8),
        (" f=1", 5),
        ("m f=1 +1", 7),
        ("m f=1\nm f=2", 6),
        ("m,t=a=b f=1", 6),
        ("m,t=v,u f=1", 8),
        ("m f=1,g", 8),
        ("m f=1,g=1x", 9),
        ("m f=1\t7", 5),
        ("m f=\"", 6),
        (r#"m f="x\""#, 9),
        ("ü f=x", 6),
    ] {
        expect(
            format!("the syntax error in `{line}` is reported at the first unexpected byte"),
            byte,
            at(line),
        );
    }
    let byte = at("m f=1 1 2");
    expect_that(
        "the syntax error in `m f=1 1 2` is reported at the extra text, or at the space before it",
        "8 or 9",
        matches!(byte, 8 | 9),
        byte,
    );
    for line in ["m,=v f=1", "m,t= f=1", "m =1", ",t=v f=1", " ,t=v f=1", "m  =1", "m f=1,"] {
        let got = parse(line);
        expect_that(
            format!("an empty name or tag value is an error; input `{line}`"),
            "Err(Empty(..))",
            matches!(got, Err(LineError::Empty(_))),
            &got,
        );
    }
}

/// A duplicate tag key or field key in a line is an error.
#[test]
fn part_a_duplicate_tag_or_field_key_is_rejected() {
    let rule = "a duplicate tag key or field key is an error";
    expect(rule, Err(LineError::Twice(Element::TagKey, "a".into())), parse("m,a=1,b=2,a=1 f=1"));
    expect(rule, Err(LineError::Twice(Element::FieldKey, "f".into())), parse("m f=1,f=1"));
    expect(rule, Err(LineError::Twice(Element::TagKey, "b".into())), parse("m,a=1,b=2,b=3,c=4 f=1"));
    expect(rule, Err(LineError::Twice(Element::FieldKey, "g".into())), parse(r#"m f=1,g="",h=2,g=3i,i=4"#));
    let point = Point::new("m").tag("a", "1").tag("a", "2").tag("b", "x").tag("b", "").field("f", 1.0);
    expect(
        "in a Point, a later tag replaces an earlier one, and an empty value removes it",
        "m,a=2 f=1".to_string(),
        line(&point),
    );
    let point = Point::new("m").tag("a", "1").field("a", 2.0);
    expect("a tag and a field may have the same key", point, read("m,a=1 a=2"));
}

/// Generates text in which the protocol's special characters are frequent.
fn text() -> impl Strategy<Value = String> {
    let character = prop_oneof![4 => "[a-z]", 3 => Just("\\".to_string()), 3 => "[,= \"#_]", 1 => any::<char>().prop_map(String::from)];
    prop::collection::vec(character, 1..12).prop_map(|chars| chars.concat().replace(['\n', '\r'], "~"))
}

fn name() -> impl Strategy<Value = String> {
    text().prop_map(|text| {
        let text = text.replace(char::is_control, "~");
        if text.starts_with(['_', '#']) { format!("n{text}") } else { text }
    })
}

fn value() -> impl Strategy<Value = Value> {
    prop_oneof![
        any::<f64>().prop_filter("a finite float", |value| value.is_finite()).prop_map(Value::Float),
        any::<i64>().prop_map(Value::Integer),
        any::<u64>().prop_map(Value::Unsigned),
        any::<bool>().prop_map(Value::Boolean),
        prop_oneof![text(), Just(String::new())].prop_map(Value::Text),
    ]
}

fn point() -> impl Strategy<Value = Point> {
    let tags = prop::collection::vec((name(), text()), 0..4);
    let fields = prop::collection::vec((name(), value()), 1..4);
    let time = prop::option::of(-9_223_372_036_854_775_806..=9_223_372_036_854_775_806_i64);
    (name(), tags, fields, time).prop_map(|(measurement, tags, fields, time)| {
        let point =
            tags.into_iter().fold(Point::new(measurement), |point, (key, value)| point.tag(key, value));
        let point = fields.into_iter().fold(point, |point, (key, value)| point.field(key, value));
        time.into_iter().fold(point, |point, time| point.at(time))
    })
}

/// Uses a fixed seed, so that a failure can be reproduced.
fn config(cases: u32) -> ProptestConfig {
    ProptestConfig {
        cases,
        failure_persistence: None,
        rng_seed: proptest::test_runner::RngSeed::Fixed(7),
        ..ProptestConfig::default()
    }
}

proptest! {
    #![proptest_config(config(2000))]

    /// 2,000 random points that are full of special characters round-trip through one line each.
    #[test]
    fn part_a_random_points_round_trip_through_line_protocol(point in point()) {
        let line = line(&point);
        expect(format!("`{line}` parses back to the point that was written"), &point, &read(&line));
        expect_that("a point is encoded as one line", "no line break", !line.contains(['\n', '\r']), &line);
        expect("equal points are encoded as equal lines", line.clone(), crate::line(&read(&line)));
    }

    /// 2,000 random strings cause no panic, and any point parsed from them round-trips.
    #[test]
    fn part_a_parser_never_panics_on_random_strings(line in ".{0,60}") {
        if let Ok(Some(point)) = parse(&line)
            && let Ok(again) = write(&point)
        {
            expect(format!("`{line}` and `{again}` are the same point"), &point, &read(&again));
        }
    }

    /// 2,000 lines with one corrupted character cause no panic, and any point parsed from them round-trips.
    #[test]
    fn part_a_parser_never_panics_on_corrupted_lines(point in point(), at in any::<prop::sample::Index>(), with in "[,= \\\\\"#\ni1]") {
        let mut chars: Vec<char> = line(&point).chars().collect();
        let at = at.index(chars.len());
        chars[at] = with.chars().next().unwrap_or(' ');
        let changed: String = chars.into_iter().collect();
        if let Ok(Some(point)) = parse(&changed)
            && let Ok(again) = write(&point)
        {
            expect(format!("`{changed}` and `{again}` are the same point"), &point, &read(&again));
        }
    }
}
