//! Schemas. One definition serves the protocol, the documentation and the state.

use std::{collections::BTreeMap, fmt::Write as _};

use crate::{
    path::{AttributeName, Nesting, Path},
    types::{Object, Type},
    value::Value,
};

/// Schema of a provider, resource or data source.
#[derive(Clone, Debug, Default)]
pub struct Schema {
    /// The state's schema version. Older states go through `Resource::upgrade`.
    pub version: i64,
    pub block: Block,
}

/// Attributes and nested blocks, in documentation order.
#[derive(Clone, Debug, Default)]
pub struct Block {
    /// In Markdown.
    pub description: String,
    pub attributes: Vec<Attribute>,
    pub blocks: Vec<NestedBlock>,
}

#[derive(Clone, Debug)]
pub struct Attribute {
    pub name: &'static str,
    pub ty: Type,
    /// In Markdown.
    pub description: String,
    pub mode: Mode,
    /// Shown as `(sensitive value)`, but still stored in the state.
    pub sensitive: bool,
    /// Set by the user, and never stored in a plan or state.
    pub write_only: bool,
}

/// Whether the user or the provider sets an attribute.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    Required,
    Optional,
    Computed,
    /// Computed unless the user sets it.
    OptionalComputed,
}

#[derive(Clone, Debug)]
pub struct NestedBlock {
    pub name: &'static str,
    pub nesting: Nesting,
    pub block: Block,
}

impl Attribute {
    fn new(name: &'static str, ty: Type, mode: Mode, description: &str) -> Self {
        Self {
            name,
            ty,
            description: description.to_owned(),
            mode,
            sensitive: false,
            write_only: false,
        }
    }

    pub fn required(name: &'static str, ty: Type, description: &str) -> Self {
        Self::new(name, ty, Mode::Required, description)
    }

    pub fn optional(name: &'static str, ty: Type, description: &str) -> Self {
        Self::new(name, ty, Mode::Optional, description)
    }

    #[allow(clippy::needless_pass_by_value, reason = "all constructors have the same signature")]
    pub fn computed(name: &'static str, ty: Type, description: &str) -> Self {
        Self::new(name, without_optional(&ty), Mode::Computed, description)
    }

    /// An attribute that is computed unless the user sets it.
    pub fn optional_computed(name: &'static str, ty: Type, description: &str) -> Self {
        Self::new(name, ty, Mode::OptionalComputed, description)
    }

    /// Hides the value in the CLI's output.
    #[must_use]
    pub fn sensitive(mut self) -> Self {
        self.sensitive = true;
        self
    }

    /// Keeps the value out of plans and states.
    #[must_use]
    pub fn write_only(mut self) -> Self {
        self.write_only = true;
        self
    }

    /// Appends a list of an object's attributes to the description, because protocol 5 has no
    /// descriptions inside a type.
    #[must_use]
    pub fn with_members(mut self, members: &[Self]) -> Self {
        for Self { name, ty, description, .. } in members {
            let description = description.replace('\n', "\n  ");
            let _ = write!(self.description, "\n- `{name}` ({ty}): {description}");
        }
        self
    }

    pub fn is_computed(&self) -> bool {
        matches!(self.mode, Mode::Computed | Mode::OptionalComputed)
    }
}

impl Block {
    pub fn new(description: &str) -> Self {
        Self { description: description.to_owned(), ..Self::default() }
    }

    /// Adds the attributes and blocks of another block.
    pub fn extend(&mut self, other: Self) {
        self.attributes.extend(other.attributes);
        self.blocks.extend(other.blocks);
    }

    /// Changes the description of an attribute that several resources share.
    #[must_use]
    pub fn describe(self, name: AttributeName, description: impl Into<String>) -> Self {
        self.adjust(name, |attribute| attribute.description = description.into())
    }

    /// Changes the declaration of an attribute that several resources share.
    #[must_use]
    pub fn adjust(mut self, name: AttributeName, change: impl FnOnce(&mut Attribute)) -> Self {
        let attribute = self.attributes.iter_mut().find(|one| one.name == name.as_str());
        change(attribute.expect("the name is one of this block's model"));
        self
    }

    /// The type of an object with these attributes, of which a configuration may omit the optional
    /// ones.
    pub fn object(self) -> Type {
        let optional = self.attributes.iter().filter(|one| one.mode == Mode::Optional);
        let optional = optional.map(|one| one.name.to_owned()).collect();
        let members = self.attributes.into_iter().map(|one| (one.name.to_owned(), one.ty));
        Type::Object(Object { members: members.collect(), optional })
    }

    /// The type of the block's value: an object with every attribute and block.
    pub fn ty(&self) -> Type {
        let attributes = self
            .attributes
            .iter()
            .map(|attribute| (attribute.name.to_owned(), without_optional(&attribute.ty)));
        let blocks = self.blocks.iter().map(|nested| {
            let inner = nested.block.ty();
            let ty = match nested.nesting {
                Nesting::Single => inner,
                Nesting::List => Type::list(inner),
                Nesting::Map => Type::map(inner),
            };
            (nested.name.to_owned(), ty)
        });
        Type::Object(Object {
            members: attributes.chain(blocks).collect::<BTreeMap<_, _>>(),
            optional: Vec::new(),
        })
    }

    pub fn attribute(&self, name: &str) -> Option<&Attribute> {
        self.attributes.iter().find(|attribute| attribute.name == name)
    }

    /// The paths of the write-only attributes that are set.
    pub fn write_only_values(&self, value: &Value) -> Vec<Path> {
        let mut found = Vec::new();
        self.find_write_only(value, &Path::default(), &mut found);
        found
    }

    fn find_write_only(&self, value: &Value, location: &Path, found: &mut Vec<Path>) {
        for attribute in &self.attributes {
            if attribute.write_only && !value.get(attribute.name).is_null() {
                found.push(location.clone().member(AttributeName::new(attribute.name)));
            }
        }
        for nested in &self.blocks {
            let location = location.clone().member(AttributeName::new(nested.name));
            let find = |value: &Value, location: Path, found: &mut Vec<Path>| {
                nested.block.find_write_only(value, &location, found);
            };
            match (value.get(nested.name), nested.nesting) {
                (inner, Nesting::Single) => find(inner, location, found),
                (Value::List(inner), Nesting::List) => {
                    for (index, inner) in inner.iter().enumerate() {
                        find(inner, location.clone().index(index), found);
                    }
                }
                (Value::Map(inner), Nesting::Map) => {
                    for (label, inner) in inner {
                        find(inner, location.clone().key(label), found);
                    }
                }
                _ => {}
            }
        }
    }

    /// Sets write-only attributes to null, as plans and states require.
    pub fn nullify_write_only(&self, value: &mut Value) {
        self.nullify(value, |attribute| attribute.write_only);
    }

    /// Sets the selected attributes to null, also in nested blocks.
    pub fn nullify(&self, value: &mut Value, is_selected: fn(&Attribute) -> bool) {
        for attribute in &self.attributes {
            if is_selected(attribute) {
                value.set(attribute.name, Value::Null);
            }
        }
        if let Value::Map(members) = value {
            for nested in &self.blocks {
                match (members.get_mut(nested.name), nested.nesting) {
                    (Some(inner), Nesting::Single) => nested.block.nullify(inner, is_selected),
                    (Some(Value::List(inner)), Nesting::List) => {
                        for inner in inner {
                            nested.block.nullify(inner, is_selected);
                        }
                    }
                    (Some(Value::Map(inner)), Nesting::Map) => {
                        for inner in inner.values_mut() {
                            nested.block.nullify(inner, is_selected);
                        }
                    }
                    _ => {}
                }
            }
        }
    }
}

impl NestedBlock {
    /// A block that may appear once, and contains no other blocks.
    pub fn single(name: &'static str, description: &str, attributes: Vec<Attribute>) -> Self {
        Self {
            name,
            nesting: Nesting::Single,
            block: Block { description: description.to_owned(), attributes, blocks: Vec::new() },
        }
    }
}

impl Schema {
    /// Lists the errors for which Core would reject the schema and fail every command
    /// (`internal_validate.go`).
    pub fn problems(&self) -> Vec<String> {
        let mut problems = Vec::new();
        check(&self.block, "", &mut problems);
        problems
    }
}

fn check(block: &Block, location: &str, problems: &mut Vec<String>) {
    const RESERVED: [&str; 9] = [
        "count",
        "for_each",
        "provider",
        "depends_on",
        "connection",
        "provisioner",
        "lifecycle",
        "locals",
        "_",
    ];
    let mut names = std::collections::BTreeSet::new();
    let all = block.attributes.iter().map(|a| a.name).chain(block.blocks.iter().map(|b| b.name));
    for name in all {
        if !names.insert(name) {
            problems.push(format!("{location}{name} is defined twice"));
        }
        if location.is_empty() && RESERVED.contains(&name) {
            problems.push(format!("{name} is reserved"));
        }
        let fits = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_';
        if name.is_empty() || !name.bytes().all(fits) {
            problems.push(format!("{location}{name} is not a valid name"));
        }
    }
    for attribute in &block.attributes {
        if attribute.write_only && attribute.is_computed() {
            problems.push(format!("{location}{} is write-only and computed", attribute.name));
        }
    }
    for nested in &block.blocks {
        check(&nested.block, &format!("{location}{}.", nested.name), problems);
    }
}

/// Only schemas mark attributes as optional. Value types never do (`configschema/implied_type.go`).
fn without_optional(ty: &Type) -> Type {
    match ty {
        Type::List(element) => Type::list(without_optional(element)),
        Type::Set(element) => Type::Set(Box::new(without_optional(element))),
        Type::Map(element) => Type::map(without_optional(element)),
        Type::Tuple(types) => Type::Tuple(types.iter().map(without_optional).collect()),
        Type::Object(object) => Type::Object(Object {
            members: object
                .members
                .iter()
                .map(|(name, ty)| (name.clone(), without_optional(ty)))
                .collect(),
            optional: Vec::new(),
        }),
        plain => plain.clone(),
    }
}
