//! Part E: schema evolution.

use flatbuf::evolution::compatibility::{Change, Kind, changes};
use flatbuf::evolution::first::{self, Detail};
use flatbuf::evolution::second;
use flatbuf::generated::first::evolution as flat_first;
use flatbuf::generated::second::evolution as flat_second;
use flatbuf::limits::Limits;
use flatbuf::schema::{EnumValue, Field, Object, Scalar, Schema, Type, read};
use flatbuffers::FlatBufferBuilder;
use simnet::rule::{expect, expect_ok, expect_that};

/// The binary schema and the sample buffer that flatc made for one version in `schema/evolution/`.
macro_rules! version {
    ($name:literal) => {
        (
            include_bytes!(concat!("../buffers/evolution/", $name, ".bfbs")).as_slice(),
            include_bytes!(concat!("../buffers/evolution/", $name, ".bin")).as_slice(),
        )
    };
}

fn limits() -> Limits {
    Limits::default()
}

fn schema(bytes: &[u8]) -> Schema {
    read::read(bytes).expect("flatc's output is valid")
}

/// Returns the changes from the first version to the binary schema `other`.
fn from_first(other: &[u8]) -> Vec<Change> {
    changes(&schema(version!("first").0), &schema(other))
}

/// Returns the changes from the first version to a copy in which `edit` has changed the table or struct `name`.
fn after_editing(name: &str, edit: impl FnOnce(&mut Object)) -> Vec<Change> {
    let first = schema(version!("first").0);
    changes(&first, &edited(&first, name, edit))
}

/// Returns a copy of `original` in which `edit` has changed the table or struct `name`.
fn edited(original: &Schema, name: &str, edit: impl FnOnce(&mut Object)) -> Schema {
    let mut copy = original.clone();
    edit(copy.objects.get_mut(name).expect("the schema has this type"));
    copy
}

/// Returns a copy of `original` in which `edit` has changed the field `id` of the table `Sample`.
fn with_field(original: &Schema, id: u16, edit: impl FnOnce(&mut Field)) -> Schema {
    edited(original, "Evolution.Sample", |sample| edit(field_mut(sample, id)))
}

/// Checks that the changes from `old` to `new` are the `expected` ones, which may be given in any order.
#[track_caller]
fn expect_changes(rule: &str, old: &Schema, new: &Schema, mut expected: Vec<Change>) {
    expected.sort();
    expect(rule, expected, changes(old, new));
}

fn field_mut(object: &mut Object, id: u16) -> &mut Field {
    object.fields.get_mut(&id).expect("the first version has this field")
}

fn change(at: &str, kind: Kind) -> Change {
    Change { at: format!("Evolution.{at}"), kind }
}

/// A binary schema is parsed, with its fields, defaults, structs and unions.
#[test]
fn part_e_binary_schema_is_parsed() {
    let first = schema(version!("first").0);
    let sample = &first.objects["Evolution.Sample"];
    let fields: Vec<(u16, &str)> =
        sample.fields.iter().map(|(id, field)| (*id, field.name.as_str())).collect();
    let expected = vec![
        (0, "seq_no"),
        (1, "value"),
        (2, "unit"),
        (3, "at"),
        (4, "name"),
        (5, "colour"),
        (6, "detail_type"),
        (7, "detail"),
    ];
    expect("field ids follow the declaration order, and a union takes two", expected, fields);
    expect("the schema contains the default of `value`", 20, sample.fields[&1].default.integer);
    expect("the schema names its root table", Some("Evolution.Sample"), first.root.as_deref());
    expect("the schema contains the size of a struct", 4, first.objects["Evolution.Place"].size);
    let union = &first.enums["Evolution.Detail"];
    let wind = Some(Type::Object("Evolution.Wind".to_string()));
    expect("the schema contains the table of each union member", wind, union.values[&1].member.clone());
}

/// Returns the sample that `first.bin` encodes. Its `value` field is 20, the schema's default, so the buffer
/// omits that field.
fn sample() -> first::Sample {
    first::Sample {
        seq_no: 9,
        value: 20,
        unit: Some("Fahrenheit"),
        name: Some("tower".to_string()),
        colour: Some("red".to_string()),
        detail: Detail::Wind(6.5),
    }
}

/// The old reader reads buffers of its own version, with each union member and with none.
#[test]
fn part_e_old_reader_reads_buffers_of_the_old_schema() {
    let read = |bytes: &[u8]| first::read(bytes, &limits());
    expect("the old reader reads a buffer of its own version", Ok(sample()), read(version!("first").1));
    let details =
        |detail: fn(
            &mut FlatBufferBuilder<'static>,
        )
            -> (flat_first::Detail, Option<flatbuffers::WIPOffset<flatbuffers::UnionWIPOffset>>)| {
            let mut builder = FlatBufferBuilder::new();
            let (detail_type, detail) = detail(&mut builder);
            let fields = flat_first::SampleArgs { detail_type, detail, ..flat_first::SampleArgs::default() };
            let root = flat_first::Sample::create(&mut builder, &fields);
            builder.finish(root, None);
            first::read(builder.finished_data(), &limits()).map(|sample| sample.detail)
        };
    let none = details(|_| (flat_first::Detail::NONE, None));
    expect("the union tag NONE is read as `Detail::None`", Ok(Detail::None), none);
    let rain = details(|builder| {
        let rain = flat_first::Rain::create(builder, &flat_first::RainArgs { depth_mm: 2.5 });
        (flat_first::Detail::Rain, Some(rain.as_union_value()))
    });
    expect("the union member `Rain` is read as `Detail::Rain`", Ok(Detail::Rain(2.5)), rain);

    let calm = details(|builder| {
        let wind = flat_first::Wind::create(builder, &flat_first::WindArgs { speed: 0.0 });
        (flat_first::Detail::Wind, Some(wind.as_union_value()))
    });
    expect("a `Wind` with a speed of 0 is still a `Wind`", Ok(Detail::Wind(0.0)), calm);
    let dry = details(|builder| {
        let rain = flat_first::Rain::create(builder, &flat_first::RainArgs { depth_mm: 0.0 });
        (flat_first::Detail::Rain, Some(rain.as_union_value()))
    });
    expect("a `Rain` with a depth of 0 is still a `Rain`", Ok(Detail::Rain(0.0)), dry);
}

/// Forward compatibility: the old reader reads a new buffer, and reports the unknown union member.
#[test]
fn part_e_old_reader_reads_buffers_of_the_new_schema() {
    let expected = first::Sample {
        seq_no: 9,
        value: 21,
        // The second version added the unit `Kelvin` and the union member `Snow`.
        unit: None,
        name: Some("tower".to_string()),
        // The second version deprecates this field.
        colour: None,
        detail: Detail::Newer(3),
    };
    let got = first::read(version!("second").1, &limits());
    expect(
        "forward compatibility: the old reader reads the fields that it knows, and reports an unknown union tag as `Newer`",
        Ok(expected),
        got,
    );

    // Versions after the second may add further members.
    for tag in [4, u8::MAX] {
        let mut builder = FlatBufferBuilder::new();
        let member = flat_second::Snow::create(&mut builder, &flat_second::SnowArgs { depth_cm: 1.0 });
        let fields = flat_second::SampleArgs {
            detail_type: flat_second::Detail(tag),
            detail: Some(member.as_union_value()),
            ..flat_second::SampleArgs::default()
        };
        let root = flat_second::Sample::create(&mut builder, &fields);
        builder.finish(root, None);

        let got = first::read(builder.finished_data(), &limits()).map(|sample| sample.detail);
        expect("every unknown union tag is reported with its number", Ok(Detail::Newer(tag)), got);
    }
}

/// Backward compatibility: the new reader uses defaults for fields that an old writer omits, also in a union member.
#[test]
fn part_e_new_reader_reads_buffers_of_the_old_schema() {
    let got = second::read(version!("first").1, &limits());
    let expected = second::Sample { seq_no: 9, value: 20.0, retries: 3, note: None, rain_hours: None };
    expect(
        "backward compatibility: the new reader uses defaults for new fields, and `value` if `precise` is absent",
        Ok(expected),
        got,
    );
    let mut builder = FlatBufferBuilder::new();
    let rain = flat_first::Rain::create(&mut builder, &flat_first::RainArgs { depth_mm: 2.5 });
    let fields = flat_first::SampleArgs {
        value: -7,
        detail_type: flat_first::Detail::Rain,
        detail: Some(rain.as_union_value()),
        ..flat_first::SampleArgs::default()
    };
    let root = flat_first::Sample::create(&mut builder, &fields);
    builder.finish(root, None);
    let got = second::read(builder.finished_data(), &limits());
    let expected = second::Sample { seq_no: 0, value: -7.0, retries: 3, note: None, rain_hours: Some(24) };
    expect("a field that was added to a union member (`Rain.hours`) has its default", Ok(expected), got);
}

/// Every field that was written is used, even if it is 0 or empty, and an absent `precise` falls back to the
/// older field.
#[test]
fn part_e_new_reader_distinguishes_absent_from_zero() {
    let got = second::read(version!("second").1, &limits());
    let expected = second::Sample {
        seq_no: 9,
        value: 20.75,
        retries: 0,
        note: Some("calibrated".to_string()),
        rain_hours: None,
    };
    expect(
        "`precise` takes precedence over `value`, and a written 0 is not replaced by the default",
        Ok(expected),
        got,
    );
    let precise = |precise| {
        let mut builder = FlatBufferBuilder::new();
        let fields = flat_second::SampleArgs { value: 5, precise, ..flat_second::SampleArgs::default() };
        let root = flat_second::Sample::create(&mut builder, &fields);
        builder.finish(root, None);
        second::read(builder.finished_data(), &limits()).map(|sample| sample.value)
    };
    expect(
        "`precise` = 0.0 is present, so it takes precedence over `value` = 5",
        Ok(0.0),
        precise(Some(0.0)),
    );
    expect("`value` = 5 is used if `precise` is absent", Ok(5.0), precise(None));
    expect("a negative `precise` is used, with all its digits", Ok(-0.1), precise(Some(-0.1)));
    let got = precise(Some(f64::NAN));
    let is_nan = got.as_ref().is_ok_and(|value| value.is_nan());
    expect_that("`precise` is used whenever it is present", "Ok(NaN)", is_nan, got);

    // A new writer sets `value`, `note`, `Rain.hours` and `retries`, but not `precise`.
    for (hours, retries, note) in [(0, 0, ""), (6, 1000, " wet "), (u8::MAX, u32::MAX, "flood")] {
        let mut builder = FlatBufferBuilder::new();
        let rain = flat_second::Rain::create(&mut builder, &flat_second::RainArgs { depth_mm: 0.0, hours });
        let fields = flat_second::SampleArgs {
            value: 0,
            retries,
            note: Some(builder.create_string(note)),
            detail_type: flat_second::Detail::Rain,
            detail: Some(rain.as_union_value()),
            ..flat_second::SampleArgs::default()
        };
        let root = flat_second::Sample::create(&mut builder, &fields);
        builder.finish(root, None);

        let note = Some(note.to_string());
        let expected = second::Sample { seq_no: 0, value: 0.0, retries, note, rain_hours: Some(hours) };
        let got = second::read(builder.finished_data(), &limits());
        expect("a field that was written is read as it is, even if it is 0 or empty", Ok(expected), got);
    }
}

/// Appended fields and members and a deprecation are compatible; undoing them is not.
#[test]
fn part_e_appending_and_deprecating_fields_is_compatible() {
    let found = from_first(version!("second").0);
    expect(
        "appending fields, enum values and union members, and deprecating a field, are not reported",
        Vec::<Change>::new(),
        found,
    );
    let same = from_first(version!("first").0);
    expect("a schema has no changes from itself", Vec::<Change>::new(), same);
    let back = changes(&schema(version!("second").0), &schema(version!("first").0));
    let breaks = back.iter().any(Change::breaks);
    expect_that(
        "going back from the second version to the first is breaking, because it frees ids for reuse",
        "at least one breaking change",
        breaks,
        back,
    );
}

/// Inserted, swapped and removed fields are reported.
#[test]
fn part_e_schema_check_reports_moved_fields() {
    let moved = |field: &str, old, new| change(&format!("Sample.{field}"), Kind::Moved { old, new });
    let expected = vec![moved("colour", 5, 6), moved("detail", 7, 8), moved("detail_type", 6, 7)];
    expect(
        "inserting a field changes the ids of the fields after it",
        expected,
        from_first(version!("inserted").0),
    );
    let expected = vec![moved("colour", 5, 4), moved("name", 4, 5)];
    expect("swapping two fields changes both ids", expected, from_first(version!("reordered").0));
    let expected = vec![
        change(
            "Sample.colour",
            Kind::Retyped { old: "string".to_string(), new: "Evolution.Detail".to_string() },
        ),
        moved("detail", 7, 6),
        moved("detail_type", 6, 5),
    ];
    expect(
        "removing a field gives its id to the next field, and moves the later ones",
        expected,
        from_first(version!("removed").0),
    );

    // The swaps involve the first field, the last one, and the deprecated `colour`.
    let second = schema(version!("second").0);
    for (left, right) in [(0_u16, 10_u16), (4, 5), (1, 2)] {
        let fields = &second.objects["Evolution.Sample"].fields;
        let swapped = edited(&second, "Evolution.Sample", |sample| {
            sample.fields.insert(left, fields[&right].clone());
            sample.fields.insert(right, fields[&left].clone());
        });
        let expected =
            vec![moved(&fields[&left].name, left, right), moved(&fields[&right].name, right, left)];
        expect_changes("every field that moves is reported as `Moved` only", &second, &swapped, expected);
    }
}

/// Fields removed from the end of a table, even deprecated ones, and a removed table, are reported.
#[test]
fn part_e_schema_check_reports_removed_fields_and_tables() {
    let back = changes(&schema(version!("second").0), &schema(version!("first").0));
    let removed: Vec<&str> = back
        .iter()
        .filter(|change| matches!(change.kind, Kind::Removed { .. }))
        .map(|change| change.at.as_str())
        .collect();
    let expected = vec![
        "Evolution.Rain.hours",
        "Evolution.Sample.note",
        "Evolution.Sample.precise",
        "Evolution.Sample.retries",
    ];
    expect("fields removed from the end of a table are reported as `Removed`", expected, removed);
    let gone: Vec<&str> =
        back.iter().filter(|change| change.kind == Kind::Gone).map(|change| change.at.as_str()).collect();
    expect("a removed table is reported as `Gone`", vec!["Evolution.Snow"], gone);

    // In the second version `colour` is deprecated, and in the other one `name` is required.
    for old in [schema(version!("second").0), schema(version!("required").0)] {
        for first_removed in [0_u16, 4] {
            let new =
                edited(&old, "Evolution.Sample", |sample| sample.fields.retain(|id, _| *id < first_removed));
            let expected = old.objects["Evolution.Sample"]
                .fields
                .range(first_removed..)
                .map(|(id, field)| change(&format!("Sample.{}", field.name), Kind::Removed { id: *id }))
                .collect();
            let rule =
                "every removed field is reported once with its id, even if it was deprecated or required";
            expect_changes(rule, &old, &new, expected);
        }
    }
}

/// A changed type, a changed default of any scalar, and a scalar that becomes or ceases to be optional are
/// reported.
#[test]
fn part_e_schema_check_reports_changed_types_and_defaults() {
    let value = |kind| vec![change("Sample.value", kind)];
    let owned = |old: &str, new: &str| (old.to_string(), new.to_string());
    let (old, new) = owned("int16", "int32");
    expect(
        "a changed type is reported as `Retyped` only",
        value(Kind::Retyped { old, new }),
        from_first(version!("retyped").0),
    );
    let (old, new) = owned("20", "0");
    expect(
        "a changed default is reported as `Redefaulted`",
        value(Kind::Redefaulted { old, new }),
        from_first(version!("redefaulted").0),
    );
    let (old, new) = owned("20", "null");
    expect(
        "making a scalar optional changes its default to null",
        value(Kind::Redefaulted { old, new }),
        from_first(version!("optional").0),
    );

    let found = after_editing("Evolution.Sample", |sample| {
        field_mut(sample, 1).name = "level".to_string();
        field_mut(sample, 1).default.integer = 0;
    });
    let (old, new) = owned("20", "0");
    let expected = [value(Kind::Redefaulted { old, new }), value(Kind::Renamed { new: "level".to_string() })];
    expect("a renamed field is still checked for its default", expected.concat(), found);

    // Each of these defaults is 0 in the first version.
    let first = schema(version!("first").0);
    let windy = edited(&first, "Evolution.Wind", |wind| field_mut(wind, 0).default.real = 0.5);
    for (at, other, default) in [
        ("Sample.seq_no", with_field(&first, 0, |field| field.optional = true), "null"),
        ("Sample.seq_no", with_field(&first, 0, |field| field.default.integer = 7), "7"),
        ("Sample.unit", with_field(&first, 2, |field| field.default.integer = 1), "1"),
        ("Wind.speed", windy, "0.5"),
    ] {
        let rule = "a change of the default is reported for every kind of scalar, in both directions";
        let (old, new) = owned("0", default);
        expect_changes(rule, &first, &other, vec![change(at, Kind::Redefaulted { old, new })]);
        let (old, new) = owned(default, "0");
        expect_changes(rule, &other, &first, vec![change(at, Kind::Redefaulted { old, new })]);
    }
}

/// Every change between 12 types is reported, even at the same size or in a deprecated field, and nothing
/// else is reported for that field.
#[test]
fn part_e_schema_check_reports_every_change_of_a_field_type() {
    let first = schema(version!("first").0);
    let scalar = |scalar| Type::Scalar(scalar, None);
    let types = [
        scalar(Scalar::U8),
        scalar(Scalar::U32),
        scalar(Scalar::I32),
        scalar(Scalar::F32),
        scalar(Scalar::U64),
        Type::Scalar(Scalar::U8, Some("Evolution.Unit".to_string())),
        Type::Text,
        Type::Vector(Box::new(scalar(Scalar::U8))),
        Type::Vector(Box::new(scalar(Scalar::U32))),
        Type::Object("Evolution.Wind".to_string()),
        Type::Object("Evolution.Rain".to_string()),
        Type::Object("Evolution.Place".to_string()),
    ];
    let versions = types.clone().map(|kind| with_field(&first, 0, |field| field.kind = kind));

    for (old_type, old) in types.iter().zip(&versions) {
        for (new_type, new) in types.iter().zip(&versions) {
            if old_type != new_type {
                let retyped = Kind::Retyped { old: old_type.to_string(), new: new_type.to_string() };
                let expected = vec![change("Sample.seq_no", retyped)];
                expect_changes("every change of type is reported as `Retyped`", old, new, expected);
            }
        }
    }

    let bytes = Type::Vector(Box::new(scalar(Scalar::U8)));
    let retyped = Kind::Retyped { old: "string".to_string(), new: "[uint8]".to_string() };
    let expected = vec![change("Sample.colour", retyped)];
    let replaced = with_field(&first, 5, |field| {
        field.kind = bytes.clone();
        field.name = "image".to_string();
        field.required = true;
    });
    let rule = "if the type differs, a new name and `required` are not reported as well";
    expect_changes(rule, &first, &replaced, expected.clone());

    let second = schema(version!("second").0);
    let reused = with_field(&second, 5, |field| field.kind = bytes);
    expect_changes("a deprecated field is compared like any other", &second, &reused, expected);
}

/// A field that gains or loses `required`, also by deprecation, and each required one among several new
/// fields, are reported.
#[test]
fn part_e_schema_check_reports_changes_to_required_fields() {
    let found = from_first(version!("required").0);
    expect(
        "a field that becomes required is reported",
        vec![change("Sample.name", Kind::Required { now: true })],
        found,
    );
    let first = schema(version!("first").0);
    let required = schema(version!("required").0);
    let found = changes(&required, &first);
    let expected = vec![change("Sample.name", Kind::Required { now: false })];
    expect("a field that is no longer required is reported, because old readers rely on it", expected, found);
    // Append a field, first as optional and then as required.
    let mut grown = first.clone();
    let sample = grown.objects.get_mut("Evolution.Sample").unwrap();
    let mut field = sample.fields[&4].clone();
    field.name = "owner".to_string();
    sample.fields.insert(8, field.clone());
    expect(
        "appending a field that is not required is not reported",
        Vec::<Change>::new(),
        changes(&first, &grown),
    );
    field.required = true;
    grown.objects.get_mut("Evolution.Sample").unwrap().fields.insert(8, field);
    let expected = vec![change("Sample.owner", Kind::Required { now: true })];
    expect(
        "appending a required field is reported, because old writers omit it",
        expected,
        changes(&first, &grown),
    );

    let found = after_editing("Evolution.Sample", |sample| {
        field_mut(sample, 4).name = "title".to_string();
        field_mut(sample, 4).required = true;
    });
    let expected = vec![
        change("Sample.name", Kind::Required { now: true }),
        change("Sample.name", Kind::Renamed { new: "title".to_string() }),
    ];
    expect("a renamed field is still checked for `required`", expected, found);

    for (id, at) in [(3, "Sample.at"), (7, "Sample.detail")] {
        let strict = with_field(&first, id, |field| field.required = true);
        let rule = "`required` is also checked for structs and unions";
        expect_changes(rule, &first, &strict, vec![change(at, Kind::Required { now: true })]);
        expect_changes(rule, &strict, &first, vec![change(at, Kind::Required { now: false })]);
    }

    // New writers cannot write a deprecated field, so a parsed schema never marks it as required.
    let retired = with_field(&required, 4, |field| {
        field.deprecated = true;
        field.required = false;
    });
    let expected = vec![change("Sample.name", Kind::Required { now: false })];
    expect_changes("deprecating a required field is reported", &required, &retired, expected);

    every_appended_required_field_is_reported("Sample");
    every_appended_required_field_is_reported("Rain");
}

/// Appends a string, a struct and a vector to `table`, and makes each subset of the three required.
fn every_appended_required_field_is_reported(table: &str) {
    let first = schema(version!("first").0);
    let template = &first.objects["Evolution.Sample"].fields[&4];
    let appended = [
        ("owner", Type::Text),
        ("home", Type::Object("Evolution.Place".to_string())),
        ("tags", Type::Vector(Box::new(Type::Text))),
    ];

    for subset in 0..8_u8 {
        let mut expected = Vec::new();
        let grown = edited(&first, &format!("Evolution.{table}"), |object| {
            for (index, (name, kind)) in appended.iter().enumerate() {
                let required = subset & (1 << index) != 0;
                let field =
                    Field { name: name.to_string(), kind: kind.clone(), required, ..template.clone() };
                let id = object.fields.len() as u16;
                object.fields.insert(id, field);
                if required {
                    expected.push(change(&format!("{table}.{name}"), Kind::Required { now: true }));
                }
            }
        });
        let rule =
            "of the appended fields `owner`, `home` and `tags`, exactly the required ones are reported";
        expect_changes(rule, &first, &grown, expected);
    }
}

/// Inserted, swapped, removed and replaced enum values and union members are `Renumbered`, and those with
/// only a new name are `Renamed`.
#[test]
fn part_e_schema_check_reports_renumbered_enums_and_unions() {
    let renumbered =
        |at: &str, value, new: &str| change(at, Kind::Renumbered { value, new: Some(new.to_string()) });
    let expected = vec![renumbered("Unit.Fahrenheit", 1, "Kelvin")];
    expect(
        "inserting an enum value renumbers the values after it",
        expected,
        from_first(version!("enum-inserted").0),
    );
    let expected = vec![renumbered("Detail.Rain", 2, "Wind"), renumbered("Detail.Wind", 1, "Snow")];
    expect(
        "inserting a union member renumbers the members after it",
        expected,
        from_first(version!("union-inserted").0),
    );
    let back = changes(&schema(version!("second").0), &schema(version!("first").0));
    let none = change("Unit.Kelvin", Kind::Renumbered { value: 2, new: None });
    expect_that(
        "a removed enum value is reported",
        &format!("a list that contains {none:?}"),
        back.contains(&none),
        &back,
    );

    let first = schema(version!("first").0);
    let mut retargeted = first.clone();
    let detail = retargeted.enums.get_mut("Evolution.Detail").unwrap();
    detail.values.get_mut(&1).unwrap().member = Some(Type::Object("Evolution.Rain".to_string()));
    let rule = "a union member that keeps its name and number but gets another type is reported";
    expect(rule, vec![renumbered("Detail.Wind", 1, "Wind")], changes(&first, &retargeted));

    let detail = retargeted.enums.get_mut("Evolution.Detail").unwrap();
    detail.values.get_mut(&1).unwrap().name = "Drizzle".to_string();
    detail.values.remove(&2);
    let removed = |at: &str, value| change(at, Kind::Renumbered { value, new: None });
    let expected = vec![renumbered("Detail.Wind", 1, "Drizzle"), removed("Detail.Rain", 2)];
    let rule = "a union member that is replaced by another type, or removed, is `Renumbered`";
    expect_changes(rule, &first, &retargeted, expected);

    // The first version's `Unit` has the values Celsius = 0 and Fahrenheit = 1.
    let renamed = |at: &str, new: &str| change(at, Kind::Renamed { new: new.to_string() });
    for (values, celsius, fahrenheit) in [
        ([(0, "C"), (1, "F")], renamed("Unit.Celsius", "C"), renamed("Unit.Fahrenheit", "F")),
        ([(0, "C"), (2, "Kelvin")], renamed("Unit.Celsius", "C"), removed("Unit.Fahrenheit", 1)),
        ([(2, "Celsius"), (3, "Fahrenheit")], removed("Unit.Celsius", 0), removed("Unit.Fahrenheit", 1)),
        (
            [(0, "Fahrenheit"), (1, "Celsius")],
            renumbered("Unit.Celsius", 0, "Fahrenheit"),
            renumbered("Unit.Fahrenheit", 1, "Celsius"),
        ),
    ] {
        let mut new = first.clone();
        let unit = new.enums.get_mut("Evolution.Unit").unwrap();
        unit.values.clear();
        for (number, name) in values {
            unit.values.insert(number, EnumValue { name: name.to_string(), member: None });
        }

        let rule =
            format!("each old value of an enum is checked (Celsius = 0, Fahrenheit = 1 become {values:?})");
        expect_changes(&rule, &first, &new, vec![celsius, fahrenheit]);
    }
}

/// A struct with an added, removed, moved or retyped field, or another size or alignment, is reported; one
/// with renamed fields is not.
#[test]
fn part_e_schema_check_reports_changed_struct_layouts() {
    let found = from_first(version!("struct-grown").0);
    expect("adding a field to a struct changes its layout", vec![change("Place", Kind::Restructured)], found);
    let first = schema(version!("first").0);
    let mut swapped = first.clone();
    let place = swapped.objects.get_mut("Evolution.Place").unwrap();
    let x = place.fields[&0].clone();
    let y = place.fields[&1].clone();
    let at = |field: &Field, offset| Field { offset, ..field.clone() };
    place.fields.insert(0, at(&y, 0));
    place.fields.insert(1, at(&x, 2));
    // The struct's offsets and types are unchanged, but its fields `x` and `y` are swapped, so a reader would
    // confuse them.
    let found = changes(&first, &swapped);
    expect(
        "swapping two fields of a struct changes its layout, even if their types are equal",
        vec![change("Place", Kind::Restructured)],
        found,
    );
    let mut wider = first.clone();
    let place = wider.objects.get_mut("Evolution.Place").unwrap();
    let mut y = place.fields[&1].clone();
    y.kind = Type::Scalar(Scalar::U16, None);
    place.fields.insert(1, y);
    expect(
        "changing the type of a struct's field changes its layout, even at the same size",
        vec![change("Place", Kind::Restructured)],
        changes(&first, &wider),
    );

    let restructured = vec![change("Place", Kind::Restructured)];
    let found = after_editing("Evolution.Place", |place| place.size = 8);
    expect("a struct's size is part of its layout", &restructured, &found);
    let found = after_editing("Evolution.Place", |place| place.align = 4);
    expect("a struct's alignment is part of its layout", &restructured, &found);
    let found = after_editing("Evolution.Place", |place| field_mut(place, 1).name = "north".to_string());
    expect("renaming a struct's field does not change its layout", Vec::new(), found);

    // Each field is a name, an offset and a type. The struct keeps its size of 4 bytes.
    let shorts = [("x", 0, Scalar::I16), ("y", 2, Scalar::I16)];
    let padded = [("x", 0, Scalar::I16), ("y", 2, Scalar::U8)];
    for (left, right) in [
        (&shorts, &[("x", 0, Scalar::U16), ("y", 2, Scalar::I16)][..]),
        (&shorts, &[("x", 0, Scalar::I16), ("north", 2, Scalar::U16)][..]),
        (&shorts, &[("y", 0, Scalar::I16), ("z", 2, Scalar::I16)][..]),
        (&padded, &[("x", 0, Scalar::I16), ("y", 2, Scalar::U8), ("z", 3, Scalar::U8)][..]),
        (&padded, &[("x", 0, Scalar::I16), ("north", 3, Scalar::U8)][..]),
    ] {
        for (old, new) in [(&left[..], right), (right, &left[..])] {
            let rule = format!("a struct's layout includes every field ({old:?} becomes {new:?})");
            expect_changes(&rule, &with_place(&first, old), &with_place(&first, new), restructured.clone());
        }
    }

    let larger = edited(&first, "Evolution.Place", |place| place.size = 8);
    expect_changes("a smaller size is a change too", &larger, &first, restructured.clone());
    let stricter = edited(&first, "Evolution.Place", |place| place.align = 4);
    expect_changes("a smaller alignment is a change too", &stricter, &first, restructured);
    let renamed = with_place(&first, &[("east", 0, Scalar::I16), ("north", 2, Scalar::I16)]);
    expect_changes(
        "renaming all fields of a struct does not change its layout",
        &first,
        &renamed,
        Vec::new(),
    );
}

/// Returns a copy of `original` whose struct `Place` has the `fields`, each a name, an offset and a type.
fn with_place(original: &Schema, fields: &[(&str, usize, Scalar)]) -> Schema {
    edited(original, "Evolution.Place", |place| {
        let template = place.fields[&0].clone();
        place.fields.clear();
        for (id, &(name, offset, scalar)) in (0..).zip(fields) {
            let kind = Type::Scalar(scalar, None);
            place.fields.insert(id, Field { name: name.to_string(), offset, kind, ..template.clone() });
        }
    })
}

/// Renamed fields and types are reported, but are not breaking.
#[test]
fn part_e_schema_check_reports_renames_as_not_breaking() {
    let found = from_first(version!("renamed").0);
    let expected = vec![change("Sample.colour", Kind::Renamed { new: "color".to_string() })];
    expect("a renamed field is reported as `Renamed`", expected, found.clone());
    expect_that(
        "renaming a field is not breaking",
        "no breaking change",
        !found.iter().any(Change::breaks),
        &found,
    );
    expect("renaming a field does not change the buffer", version!("first").1, version!("renamed").1);
    let found = from_first(version!("types-renamed").0);
    let expected = vec![
        change("Detail.Wind", Kind::Renamed { new: "Breeze".to_string() }),
        change("Place", Kind::Renamed { new: "Evolution.Spot".to_string() }),
        change("Wind", Kind::Renamed { new: "Evolution.Breeze".to_string() }),
    ];
    expect("a renamed struct, table and union member are reported as `Renamed`", expected, found.clone());
    expect_that(
        "renaming a type is not breaking",
        "no breaking change",
        !found.iter().any(Change::breaks),
        &found,
    );
    expect("renaming a type does not change the buffer", version!("first").1, version!("types-renamed").1);
}

/// The old reader reads buffers of incompatible schemas. Each passes the verifier, and is misread.
#[test]
fn part_e_verifier_accepts_buffers_of_incompatible_schemas() {
    let read = |bytes: &[u8]| {
        expect_ok(
            "a buffer of an incompatible schema passes the verifier",
            "a sample",
            first::read(bytes, &limits()),
        )
    };
    let text = |text: &str| Some(text.to_string());
    let inserted = read(version!("inserted").1);
    expect(
        "after `note` is inserted, the old reader reads it as `colour`",
        text("calibrated"),
        inserted.colour,
    );
    let reordered = read(version!("reordered").1);
    expect(
        "after the fields are swapped, the old reader reads `colour` as `name`",
        text("red"),
        reordered.name,
    );
    expect(
        "after the fields are swapped, the old reader reads `name` as `colour`",
        text("tower"),
        reordered.colour,
    );
    let redefaulted = flat_first::root_as_sample(version!("redefaulted").1).map(|sample| sample.value());
    expect(
        "the writer omits 0, its own default, so the old reader reads its default of 20",
        Ok(20),
        redefaulted,
    );
    let member = read(version!("union-inserted").1).detail;
    expect(
        "after a union member is inserted, the old reader reads `Wind` as `Rain`",
        Detail::Rain(6.5),
        member,
    );
    let unit = read(version!("enum-inserted").1).unit;
    expect(
        "after an enum value is inserted, the old reader reads Kelvin as Fahrenheit",
        Some("Fahrenheit"),
        unit,
    );
}
