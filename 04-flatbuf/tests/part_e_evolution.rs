//! Part E: schema evolution.

use flatbuf::evolution::compatibility::{Change, Kind, changes};
use flatbuf::evolution::first::{self, Detail};
use flatbuf::evolution::second;
use flatbuf::generated::first::evolution as flat_first;
use flatbuf::generated::second::evolution as flat_second;
use flatbuf::limits::Limits;
use flatbuf::schema::{Field, Object, Schema, Type, read};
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
    let mut edited = first.clone();
    edit(edited.objects.get_mut(name).expect("the first version has this type"));
    changes(&first, &edited)
}

fn field_mut(object: &mut Object, id: u16) -> &mut Field {
    object.fields.get_mut(&id).expect("the first version has this field")
}

fn change(at: &str, kind: Kind) -> Change {
    Change { at: format!("Evolution.{at}"), kind }
}

/// A binary schema is parsed, with its fields, defaults, structs and unions.
#[test]
fn part_e_a_schema_is_a_buffer_too() {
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
fn part_e_the_old_reader_reads_its_own() {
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
}

/// Forward compatibility: the old reader reads a new buffer, and reports the unknown union member.
#[test]
fn part_e_the_old_reader_reads_what_a_new_writer_has_written() {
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
}

/// Backward compatibility: the new reader uses defaults for fields that an old writer omits, also in a union member.
#[test]
fn part_e_the_new_reader_reads_what_an_old_writer_has_written() {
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

/// An optional scalar of 0 is used, and an absent one falls back to the older field.
#[test]
fn part_e_the_new_reader_tells_absent_from_zero() {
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
}

/// Appended fields and members and a deprecation are compatible; undoing them is not.
#[test]
fn part_e_the_second_version_may_follow_the_first() {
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
fn part_e_a_field_that_moves_is_found() {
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
}

/// Fields removed from the end of a table, and a removed table, are reported.
#[test]
fn part_e_a_field_that_is_gone_is_found() {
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
}

/// A changed type, a changed default and a scalar that became optional are reported.
#[test]
fn part_e_a_field_that_means_something_else_is_found() {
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
}

/// A field that gains or loses `required`, and a new required field, are reported.
#[test]
fn part_e_what_is_required_is_found() {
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
}

/// Inserted enum values and union members, and a removed enum value, are reported.
#[test]
fn part_e_numbers_that_mean_something_else_are_found() {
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
}

/// A struct with an added, swapped or retyped field is reported.
#[test]
fn part_e_a_struct_is_for_ever() {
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
    y.kind = Type::Scalar(flatbuf::schema::Scalar::U16, None);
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
}

/// Renamed fields and types are reported, but are not breaking.
#[test]
fn part_e_another_name_is_the_same_bytes() {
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
fn part_e_no_verifier_finds_the_difference() {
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
