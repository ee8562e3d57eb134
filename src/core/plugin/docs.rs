//! Renders registry pages from schemas, so that the documentation matches what the provider serves.

use std::fmt::Write;

use model::{Attribute, Block, Mode, NestedBlock, Nesting, Schema, Type};

use crate::provider::Signature;

/// The parts of a page that do not come from the schema.
#[derive(Clone, Debug)]
pub struct Page<'a> {
    /// Full name of the resource, or of the provider.
    pub name: &'a str,
    /// `Provider`, `Resource`, `Data Source`, `Ephemeral Resource`, `List Resource` or `Action`.
    pub kind: &'a str,
    /// The page's group in the registry's navigation; empty for none.
    pub subcategory: &'a str,
    /// Examples in HCL. Each one after the first starts with a comment that becomes its heading.
    pub examples: &'a [String],
    /// The shell command that imports the resource; empty if it cannot be imported.
    pub import: &'a str,
    /// All attributes and blocks by purpose, the essential ones first. If it is empty, they are
    /// grouped by mode.
    pub groups: &'a [Group<'a>],
}

/// A heading, and the names under it.
pub type Group<'a> = (&'a str, &'a [&'a str]);

/// Renders a page as markdown with the front matter that registries read.
pub fn page(page: &Page<'_>, schema: &Schema) -> String {
    let Page { name, kind, subcategory, examples, import, groups } = page;
    let summary = first_sentence(&schema.block.description);
    let title =
        if *kind == "Provider" { format!("{name} Provider") } else { format!("{name} ({kind})") };
    let mut text = format!(
        "---\npage_title: \"{title}\"\nsubcategory: \"{subcategory}\"\ndescription: |-\n  \
         {summary}\n---\n\n<!-- Generated from the schema: change the schema, not this page. \
         -->\n\n# {title}\n\n{}\n\n",
        schema.block.description,
    );
    overview(&mut text, &schema.block, groups);
    text.push_str("## Example Usage\n\n");
    for (index, example) in examples.iter().enumerate() {
        let heading = if index > 0 { example.strip_prefix("# ") } else { None };
        let hcl = match heading.and_then(|text| text.split_once("\n\n")) {
            Some((heading, hcl)) => {
                let _ = write!(text, "### {heading}\n\n");
                hcl
            }
            None => example,
        };
        let _ = write!(text, "```terraform\n{}\n```\n\n", hcl.trim_end());
    }
    text.push_str("## Schema\n\n");
    if groups.is_empty() {
        block(&mut text, &schema.block, "", &mut Vec::new());
    } else {
        grouped(&mut text, &schema.block, groups);
    }
    if !import.is_empty() {
        let _ = write!(
            text,
            "## Import\n\nUse this ID in an `import` block, or with `tofu import` or `terraform \
             import`:\n\n```shell\n{}\n```\n",
            import.trim_end()
        );
    }
    let trimmed = text.trim_end().len();
    text.truncate(trimmed);
    text.push('\n');
    text
}

/// Renders the page of a function of the provider `provider`.
pub fn function_page(
    provider: &str,
    subcategory: &str,
    signature: &Signature,
    example: &str,
) -> String {
    let Signature { name, parameters, result, summary, description } = signature;
    let arguments: Vec<String> =
        parameters.iter().map(|(name, ty, _)| format!("{name} {ty}")).collect();
    let mut text = format!(
        "---\npage_title: \"{name} function - {provider}\"\nsubcategory: \
         \"{subcategory}\"\ndescription: |-\n  {summary}\n---\n\n<!-- Generated from the schema: \
         change the schema, not this page. -->\n\n# function: {name}\n\n{description}\n\n## \
         Example Usage\n\n```terraform\n{}\n```\n\n## Signature\n\n```text\n{name}({}) \
         {result}\n```\n\n## Arguments\n\n",
        example.trim_end(),
        arguments.join(", ")
    );
    for (index, (name, ty, description)) in (1..).zip(parameters) {
        let _ = writeln!(text, "{index}. `{name}` ({ty}) {description}");
    }
    text
}

fn first_sentence(text: &str) -> &str {
    let line = text.lines().next().unwrap_or_default();
    line.find(". ").map_or(line, |end| &line[..=end])
}

/// The nested blocks that a page has rendered so far, with their paths.
type Rendered<'a> = Vec<(String, &'a Block)>;

/// How many attributes a block must share with an earlier one to refer to it. Fewer attributes are
/// easier to read again than to look up.
const MIN_REPEATED: usize = 5;

/// Takes the attributes that an earlier block describes, and returns a line that refers to it.
fn take_repeated(attributes: &mut Vec<&Attribute>, rendered: &Rendered<'_>) -> Option<String> {
    // What the earlier description adds, which may only be an environment variable.
    fn addition<'a>(earlier: &'a Block, own: &Attribute) -> Option<&'a str> {
        let rest = earlier.attribute(own.name)?.description.strip_prefix(&own.description)?;
        (rest.is_empty() || rest.starts_with(" Can also be set with")).then_some(rest)
    }
    let (path, earlier) = rendered.iter().find(|(_, earlier)| {
        attributes.iter().filter_map(|own| addition(earlier, own)).count() >= MIN_REPEATED
    })?;
    let repeated: Vec<_> =
        attributes.extract_if(.., |own| addition(earlier, own).is_some()).collect();
    let is_equal = repeated.iter().all(|own| addition(earlier, own) == Some(""));
    let exception = if is_equal { "" } else { ", without its environment variables" };
    let names: Vec<_> = repeated.iter().map(|own| own.name).collect();
    Some(format!("- `{}`: As in [`{path}`](#{}){exception}.\n", names.join("`, `"), anchor(path)))
}

/// Renders the attributes of a block, grouped by mode, and then a section for each nested block.
fn block<'a>(text: &mut String, block: &'a Block, parent: &str, rendered: &mut Rendered<'a>) {
    let groups = [
        ("Required", vec![Mode::Required]),
        ("Optional", vec![Mode::Optional, Mode::OptionalComputed]),
        ("Read-Only", vec![Mode::Computed]),
    ];
    for (heading, modes) in groups {
        let mut found: Vec<&Attribute> =
            block.attributes.iter().filter(|attribute| modes.contains(&attribute.mode)).collect();
        found.sort_by_key(|attribute| attribute.name);
        let nested = if heading == "Optional" { nested_blocks(block) } else { Vec::new() };
        if found.is_empty() && nested.is_empty() {
            continue;
        }
        let _ = write!(text, "### {heading}\n\n");
        text.extend(take_repeated(&mut found, rendered));
        for attribute in found {
            line(text, attribute, None);
        }
        for nested in nested {
            block_line(text, nested, parent);
        }
        text.push('\n');
    }
    if !parent.is_empty() {
        rendered.push((parent.to_owned(), block));
    }
    block_sections(text, block, parent, rendered);
}

/// Summarises the first group, and links to the others.
fn overview(text: &mut String, block: &Block, groups: &[Group<'_>]) {
    let [(_, essential), others @ ..] = groups else {
        return;
    };
    text.push_str("Most configurations need only these arguments:\n\n");
    for attribute in essential.iter().filter_map(|name| block.attribute(name)) {
        let _ =
            writeln!(text, "- `{}`: {}", attribute.name, first_sentence(&attribute.description));
    }
    let link = |(heading, _): &Group<'_>| {
        format!("[{heading}](#{})", heading.to_lowercase().replace(' ', "-"))
    };
    let links: Vec<String> = others.iter().map(link).collect();
    let _ = write!(text, "\nThe others are grouped by purpose: {}.\n\n", links.join(", "));
}

/// Like [`block`], in the given groups.
///
/// # Panics
/// Unless the groups have each attribute and block exactly once.
fn grouped(text: &mut String, block: &Block, groups: &[Group<'_>]) {
    let mut listed: Vec<&str> = groups.iter().flat_map(|(_, names)| *names).copied().collect();
    let mut all: Vec<&str> = block.attributes.iter().map(|attribute| attribute.name).collect();
    all.extend(block.blocks.iter().map(|nested| nested.name));
    listed.sort_unstable();
    all.sort_unstable();
    assert_eq!(listed, all, "the groups must list every name once");
    for (heading, names) in groups {
        let _ = write!(text, "### {heading}\n\n");
        for name in *names {
            if let Some(attribute) = block.attribute(name) {
                let mode = match attribute.mode {
                    Mode::Required => Some("required"),
                    Mode::Computed => Some("read-only"),
                    Mode::Optional | Mode::OptionalComputed => None,
                };
                line(text, attribute, mode);
            } else if let Some(nested) = block.blocks.iter().find(|nested| nested.name == *name) {
                block_line(text, nested, "");
            }
        }
        text.push('\n');
    }
    block_sections(text, block, "", &mut Vec::new());
}

/// By convention, a page describes `timeouts` last.
fn nested_blocks(block: &Block) -> Vec<&NestedBlock> {
    let mut blocks: Vec<&NestedBlock> = block.blocks.iter().collect();
    blocks.sort_by_key(|nested| nested.name == "timeouts");
    blocks
}

fn block_line(text: &mut String, nested: &NestedBlock, parent: &str) {
    let cardinality = match nested.nesting {
        Nesting::Single => "block, at most one",
        Nesting::List => "block, any number",
        Nesting::Map => "labeled block, any number",
    };
    let _ = writeln!(
        text,
        "- `{}` ({cardinality}): {} See [below](#{}).",
        nested.name,
        first_sentence(&nested.block.description),
        anchor(&join(parent, nested.name))
    );
}

fn block_sections<'a>(
    text: &mut String,
    block: &'a Block,
    parent: &str,
    rendered: &mut Rendered<'a>,
) {
    for nested in nested_blocks(block) {
        let path = join(parent, nested.name);
        let _ = write!(text, "<a id=\"{}\"></a>\n## `{path}`\n\n", anchor(&path));
        let description = &nested.block.description;
        if first_sentence(description) != description {
            let _ = write!(text, "{description}\n\n");
        }
        self::block(text, &nested.block, &path, rendered);
    }
}

fn line(text: &mut String, attribute: &Attribute, mode: Option<&str>) {
    let mut notes = vec![type_name(&attribute.ty)];
    notes.extend(mode.map(str::to_owned));
    if attribute.sensitive {
        notes.push("sensitive".to_owned());
    }
    if attribute.write_only {
        notes.push("write-only".to_owned());
    }
    // Indent the list of nested attributes under its item.
    let description = attribute.description.replace('\n', "\n  ");
    let _ = writeln!(text, "- `{}` ({}): {description}", attribute.name, notes.join(", "));
}

/// A description with these words refers to another list of nested attributes instead of repeating
/// it.
const REFERENCE: &str = "same attributes as";

/// The paths of all blocks and attributes, at any depth, that are not described by a sentence.
pub fn undescribed(block: &Block, parent: &str) -> Vec<String> {
    let mut missing = Vec::new();
    if !is_sentence(&block.description) {
        missing.push(parent.to_owned());
    }
    for attribute in &block.attributes {
        let path = join(parent, attribute.name);
        let lines: Vec<&str> = attribute.description.lines().collect();
        let summary = lines.first().copied().unwrap_or_default();
        find_undescribed(&attribute.ty, &path, summary, &lines, "", &mut missing);
    }
    for nested in &block.blocks {
        missing.extend(undescribed(&nested.block, &join(parent, nested.name)));
    }
    missing
}

/// Checks one attribute. `list` has the lines in which its nested attributes are items at `indent`.
fn find_undescribed(
    ty: &Type,
    path: &str,
    description: &str,
    list: &[&str],
    indent: &str,
    missing: &mut Vec<String>,
) {
    if !is_sentence(description) {
        missing.push(path.to_owned());
    }
    if description.contains(REFERENCE) {
        return;
    }
    let Some(object) = ty.element_object() else {
        return;
    };
    let deeper = format!("{indent}  ");
    for (name, ty) in &object.members {
        let item = format!("{indent}- `{name}` (");
        let mut rest = list.iter().copied().skip_while(|line| !line.starts_with(&item));
        let line = rest.next().unwrap_or_default();
        let description = line.split_once("): ").map_or("", |(_, text)| text);
        let list: Vec<&str> = rest.take_while(|line| line.starts_with(&deeper)).collect();
        find_undescribed(ty, &join(path, name), description, &list, &deeper, missing);
    }
}

fn is_sentence(text: &str) -> bool {
    let line = text.lines().next().unwrap_or_default();
    line.contains(' ') && line.ends_with(['.', ':']) && !line.starts_with(char::is_lowercase)
}

fn type_name(ty: &Type) -> String {
    match ty {
        Type::Dynamic => "map of object".to_owned(),
        other => other.to_string(),
    }
}

fn join(parent: &str, name: &str) -> String {
    if parent.is_empty() { name.to_owned() } else { format!("{parent}.{name}") }
}

fn anchor(path: &str) -> String {
    format!("block-{}", path.replace('.', "-"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_names_every_attribute_and_block() {
        let schema = Schema {
            version: 0,
            block: Block {
                description: "A thing. It is good.".to_owned(),
                attributes: vec![
                    Attribute::required("name", Type::String, "Its name."),
                    Attribute::computed(
                        "place",
                        Type::object([("host", Type::String)]),
                        "Where it is.",
                    )
                    .with_members(&[Attribute::required(
                        "host",
                        Type::String,
                        "Its host.",
                    )]),
                    Attribute::optional("word", Type::String, "A word.").sensitive(),
                ],
                blocks: vec![NestedBlock {
                    name: "timeouts",
                    nesting: Nesting::Single,
                    block: Block {
                        description: "Limits.".to_owned(),
                        attributes: vec![Attribute::optional("read", Type::String, "One.")],
                        blocks: Vec::new(),
                    },
                }],
            },
        };
        let page = page(
            &Page {
                name: "x_thing",
                kind: "Resource",
                subcategory: "Things",
                examples: &[
                    "# One.\nresource {}\n".to_owned(),
                    "# Another use\n\nresource { a = 1 }\n".to_owned(),
                ],
                import: "",
                groups: &[],
            },
            &schema,
        );
        for part in [
            "subcategory: \"Things\"\ndescription: |-\n  A thing.\n",
            "# One.\nresource {}\n```\n\n### Another use\n\n```terraform\nresource { a = 1 \
             }\n```\n",
            "- `name` (string): Its name.",
            "- `place` (object): Where it is.\n  - `host` (string): Its host.",
            "- `word` (string, sensitive): A word.",
            "- `timeouts` (block, at most one): Limits. See [below](#block-timeouts).",
            "## `timeouts`\n\n### Optional\n\n- `read` (string): One.\n",
        ] {
            assert!(page.contains(part), "{part:?} is not in:\n{page}");
        }
    }

    #[test]
    fn finds_missing_descriptions_at_any_depth() {
        let node = Type::object([("name", Type::String), ("port", Type::Number)]);
        let ty = Type::object([("name", Type::String), ("nodes", Type::list(node))]);
        let missing = |description: &str, nested: &[(&str, &str)]| {
            let item = |(path, text): &(&str, &str)| match path.split_once('.') {
                Some((_, name)) => format!("\n  - `{name}` (string): {text}"),
                None => format!("\n- `{path}` (string): {text}"),
            };
            let items: String = nested.iter().map(item).collect();
            let block = Block {
                description: "A thing.".to_owned(),
                attributes: vec![Attribute::computed(
                    "ca",
                    ty.clone(),
                    &(description.to_owned() + &items),
                )],
                blocks: Vec::new(),
            };
            undescribed(&block, "x")
        };
        let nested = [
            ("name", "Its name."),
            ("nodes", "Its nodes."),
            ("nodes.port", "The port."),
            ("nodes.name", "The name."),
        ];
        assert_eq!(missing("The CA.", &nested), [""; 0]);
        assert_eq!(missing("The CA.", &nested[..3]), ["x.ca.nodes.name"]);
        assert_eq!(missing("", &nested[1..]), ["x.ca", "x.ca.name"]);
        assert_eq!(missing("It has the same attributes as `y`.", &[]), [""; 0]);
    }
}
