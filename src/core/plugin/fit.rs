//! Makes the provider's values conform to its schema.

use model::{Object, Type, Value};

/// Makes `value` conform to `ty`: a value of the wrong type becomes null, and an unknown attribute
/// is dropped. Returns the affected paths. Each is a bug in the provider, which would otherwise
/// make Core reject the value or silently lose data.
pub(crate) fn fit(value: &mut Value, ty: &Type) -> Vec<String> {
    let mut locations = Vec::new();
    check(value, ty, "", &mut locations);
    locations
}

fn check(value: &mut Value, ty: &Type, location: &str, locations: &mut Vec<String>) {
    match (&mut *value, ty) {
        (Value::Dynamic(inner), Type::Dynamic) => {
            let (ty, value) = &mut **inner;
            check(value, ty, location, locations);
        }
        // An untyped value in a dynamic position is encoded with the type of the equivalent HCL
        // literal.
        (Value::Null | Value::Unknown(_), _)
        | (Value::String(_), Type::String)
        | (Value::Number(_), Type::Number)
        | (Value::Bool(_), Type::Bool)
        | (_, Type::Dynamic) => {}
        (Value::Dynamic(inner), ty) => check(&mut inner.1, ty, location, locations),
        (Value::List(elements), Type::List(element) | Type::Set(element)) => {
            for (index, value) in elements.iter_mut().enumerate() {
                check(value, element, &format!("{location}[{index}]"), locations);
            }
        }
        (Value::List(elements), Type::Tuple(types)) if elements.len() == types.len() => {
            for (index, (value, ty)) in elements.iter_mut().zip(types).enumerate() {
                check(value, ty, &format!("{location}[{index}]"), locations);
            }
        }
        (Value::Map(members), Type::Map(element)) => {
            for (name, value) in members {
                check(value, element, &format!("{location}[\"{name}\"]"), locations);
            }
        }
        (Value::Map(members), Type::Object(Object { members: types, .. })) => {
            members.retain(|name, value| {
                let location = match location {
                    "" => name.clone(),
                    location => format!("{location}.{name}"),
                };
                match types.get(name) {
                    Some(ty) => check(value, ty, &location, locations),
                    None => locations.push(location),
                }
                types.contains_key(name)
            });
        }
        (wrong, _) => {
            *wrong = Value::Null;
            locations.push(location.to_owned());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drops_and_reports_nonconforming_values() {
        let ty = Type::object([
            ("name", Type::String),
            ("ports", Type::list(Type::Number)),
            ("node", Type::object([("host", Type::String)])),
            ("pair", Type::Tuple(vec![Type::Bool])),
            ("any", Type::Dynamic),
        ]);
        let mut value = Value::object([
            ("name", Value::integer(1)),
            ("nmae", Value::string("x")),
            ("ports", Value::List(vec![Value::integer(1), Value::string("2"), Value::unknown()])),
            ("node", Value::object([("hots", Value::Null)])),
            ("pair", Value::List(vec![])),
            ("any", Value::Dynamic(Box::new((Type::String, Value::Bool(true))))),
        ]);
        let locations = fit(&mut value, &ty);
        assert_eq!(locations, ["any", "name", "nmae", "node.hots", "pair", "ports[1]"]);
        let rest = fit(&mut value, &ty);
        assert_eq!(rest, Vec::<String>::new(), "{value:?}");
        assert_eq!(value.get("ports").as_list().map(<[Value]>::len), Some(3));
    }
}
