//! What the derive macro generates.

use crate::{
    Attr, AttributeName, Diagnostics, List, Map, Mode, Model, Number, Omit, Partial, Refinement,
    Type, Value, field::Data,
};

/// Manages a
/// thing.
///
/// It has parts:
/// - one,
///   wrapped
#[derive(Clone, Debug, Default, PartialEq, Model)]
struct Thing {
    /// Its name.
    name: Attr<String>,
    #[tf(optional, description = format!("At most {}.", 3))]
    ports: List<i64>,
    /// Never stored.
    #[tf(optional, write_only, sensitive)]
    password: Attr<String>,
    /// Where it is.
    #[tf(optional, nested)]
    places: Map<Place>,
    /// Where it was.
    #[tf(computed)]
    former: Attr<Place>,
    #[tf(block, may_be_unknown)]
    backup: Attr<Place>,
    #[tf(flatten)]
    report: Report,
}

/// A place.
#[derive(Clone, Debug, Default, PartialEq, Model)]
struct Place {
    /// Its host.
    host: Attr<String>,
    /// Its port.
    #[tf(optional)]
    port: Attr<i64>,
}

#[derive(Clone, Debug, Default, PartialEq, Model)]
struct Report {
    /// Its type.
    #[tf(optional, computed)]
    r#type: Attr<String>,
    /// Its status.
    #[tf(computed)]
    status: Attr<String>,
}

#[test]
fn derives_the_schema_from_fields_and_doc_comments() {
    let block = Thing::block();
    assert_eq!(block.description, "Manages a thing.\n\nIt has parts:\n- one, wrapped");
    let modes: Vec<_> = block.attributes.iter().map(|one| (one.name, one.mode)).collect();
    assert_eq!(
        modes,
        [
            ("name", Mode::Required),
            ("ports", Mode::Optional),
            ("password", Mode::Optional),
            ("places", Mode::Optional),
            ("former", Mode::Computed),
            ("type", Mode::OptionalComputed),
            ("status", Mode::Computed),
        ]
    );
    let [_, ports, password, places, former, ..] = &block.attributes[..] else {
        panic!("{block:?}");
    };
    assert_eq!(ports.description, "At most 3.");
    assert!(password.write_only && password.sensitive && !ports.write_only);
    assert_eq!(
        places.description,
        "Where it is.\n- `host` (string): Its host.\n- `port` (number): Its port."
    );
    assert_eq!(
        places.ty.to_json().to_string(),
        r#"["map",["object",{"host":"string","port":"number"},["port"]]]"#
    );
    let all_required = Type::object([("host", Type::String), ("port", Type::Number)]);
    assert_eq!(former.ty, all_required);
    assert_eq!(block.blocks[0].block.description, "A place.");
}

#[test]
fn null_and_unknown_values_survive_a_round_trip() {
    let refined = Value::Unknown(Box::new(Refinement {
        prefix: Some("etcd-".to_owned()),
        ..Refinement::default()
    }));
    let mut value = Thing::default().to_value();
    value.set("name", refined);
    let ports = vec![Value::integer(1), Value::Null, Value::unknown()];
    value.set("ports", Value::List(ports));
    value.set("places", Value::object([("a", Value::unknown())]));
    let thing = Thing::of(&value);
    assert_eq!(thing.to_value(), value);
    assert_eq!(thing.ports.to_vec(), [1]);
    assert_eq!(Thing::of(&Value::Null), Thing::default());
}

#[test]
fn lists_only_the_unknown_arguments_that_steps_need() {
    let mut thing =
        Thing { password: Attr::unknown(), backup: Attr::unknown(), ..Thing::default() };
    thing.mark_computed_unknown();
    assert!(thing.former.is_unknown() && thing.report.status.is_unknown());
    assert_eq!(thing.unknown_inputs(), []);
    thing.ports = Attr::Known(vec![Attr::unknown()]);
    thing.report.r#type = Attr::unknown();
    assert_eq!(thing.unknown_inputs(), [Thing::PORTS, Report::TYPE]);
}

#[test]
fn reports_every_number_that_is_not_whole() {
    let number = |text| Value::Number(Number::parse(text).expect("a number"));
    let place = Value::object([("port", number("99999999999999999999"))]);
    let value = Value::object([
        ("ports", Value::List(vec![number("1.0"), number("1.5")])),
        ("places", Value::object([("a", place)])),
    ]);
    let mut diagnostics = Diagnostics::default();
    Thing::from_value(&value, &mut diagnostics);
    let lines: Vec<String> =
        diagnostics.iter().map(|one| format!("{}: {}", one.path, one.cause)).collect();
    assert_eq!(
        lines,
        [
            "ports[1]: The value must be a whole number, but 1.5 has a fractional part.",
            "places[\"a\"].port: The value must be a whole number, but 99999999999999999999 is \
             out of range.",
        ]
    );
}

#[test]
fn points_at_a_line_that_core_can_find() {
    let shown = |path: crate::Path| path.nearest_in_source().to_string();
    assert_eq!(shown(Thing::BACKUP.into()), "backup.host");
    assert_eq!(shown(Thing::BACKUP.member(Place::PORT)), "backup.port");
    assert_eq!(shown(Thing::PLACES.key("a").member(Place::PORT)), "places[\"a\"]");
    assert_eq!(shown(Thing::PORTS.index(1)), "ports[1]");
}

impl Omit for Place {
    const OMITTED: AttributeName = Self::PORT;
}

#[test]
fn a_partial_model_lacks_the_omitted_member_in_its_type_and_its_value() {
    let place = Place { host: "a".into(), port: 22.into() };
    let value = Partial(place).encode();
    let (Type::Object(ty), Value::Map(members)) = (Partial::<Place>::ty(), &value) else {
        panic!("a model is an object");
    };
    assert!(ty.members.keys().eq(["host"]), "{ty:?}");
    assert!(members.keys().eq(["host"]), "{members:?}");

    let read: Attr<Partial<Place>> = Partial::decode(&value, &mut Diagnostics::new()).into();
    assert_eq!(read.whole(), Place { host: "a".into(), port: Attr::Null }.into());
}
