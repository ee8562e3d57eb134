//! Units that cannot run without another one.

use std::collections::HashMap;

use super::facts::properties;
use crate::failure::Failed;

/// Reverse dependencies along which systemd propagates a stop, each with the directive that creates
/// it (systemd.unit(5)).
const RELATIONS: [(&str, &str); 4] = [
    ("ConsistsOf", "PartOf"),
    ("RequisiteOf", "Requisite"),
    ("RequiredBy", "Requires"),
    ("BoundBy", "BindsTo"),
];

/// Loaded units that systemd stops together with `unit`, each with its directive.
pub(crate) fn dependents(unit: &str) -> Result<HashMap<String, String>, Failed> {
    let names = RELATIONS.map(|(property, _)| property).join(",");
    Ok(parse(&properties(unit, &names)?))
}

fn parse(text: &str) -> HashMap<String, String> {
    let mut found = HashMap::new();
    for (property, directive) in RELATIONS {
        let mut lines = text.lines();
        let units = lines.find_map(|line| line.strip_prefix(property)?.strip_prefix('='));
        let units = units.unwrap_or_default().split_whitespace();
        found.extend(units.map(|unit| (unit.to_owned(), directive.to_owned())));
    }
    // Enabling a unit with `RequiredBy=` creates this dependency, and disabling the unit removes
    // it.
    found.remove("multi-user.target");
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_the_directive_of_each_dependent() {
        let text = "RequiredBy=a.service multi-user.target\nRequisiteOf=b.service\n\
                    BoundBy=c.service\nConsistsOf=d.service\n";
        let found = parse(text);
        let directives =
            ["a", "b", "c", "d"].map(|name| found[&format!("{name}.service")].as_str());
        assert_eq!(directives, ["Requires", "Requisite", "BindsTo", "PartOf"]);
        assert_eq!(found.len(), 4);
    }
}
