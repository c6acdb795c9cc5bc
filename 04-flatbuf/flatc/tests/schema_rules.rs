//! Tests the provided code: a schema can neither make flatc read a file nor bring in code.

#[path = "../schema_rules.rs"]
mod schema_rules;

use schema_rules::check;

#[test]
fn schema_that_could_read_a_file_or_bring_in_code_is_refused() {
    for (schema, reason) in [
        (r#"include "/etc/passwd";"#, "includes"),
        ("include/**/'old.fbs';", "includes"),
        ("// a comment\rinclude \"old.fbs\";", "includes"),
        (r#"attribute "//"; native_include "a.h";"#, "includes"),
        (r#"table T { room:string = "attic"; }"#, "has a default"),
        ("table T { room : string /* a */\n= 'attic'; }", "has a default"),
        (r#"file_extension "a\"; fn main() {} //";"#, "backslash"),
        (r#"file_extension 'a"; fn main() {} //';"#, "double quote"),
        (r#"file_identifier "\x22;/*";"#, "backslash"),
        ("struct S {\n/// a \\\nx:int; }", "backslash"),
        ("/// {{FIELD}} fn main() {}\ntable T {}", "{{"),
    ] {
        let error = check(schema).expect_err(schema);
        assert!(error.contains(reason), "{schema}: {error}");
    }
}

#[test]
fn comments_attributes_and_other_defaults_are_accepted() {
    let schema = r#"
        // Don't include "old.fbs", and give no string = "default".
        attribute "unit";
        /// It's a "reading".
        table T { include:bool; room:string (id: 1); humidity:ubyte = "255" (unit: '%'); /* string = */ }
        file_identifier "RDNG";
    "#;

    assert_eq!(check(schema), Ok(()));
}
