//! Converts schemas and diagnostics to messages of the protocol.

use model::{
    Attribute, Block, Diagnostic, Diagnostics, Mode, NestedBlock, Nesting, Path, Schema, Segment,
    Severity,
};

use crate::{
    cli::Cli,
    printable::printable,
    tfplugin5::{self, AttributePath, StringKind, attribute_path},
};

pub(crate) fn schema(schema: &Schema) -> tfplugin5::Schema {
    tfplugin5::Schema { version: schema.version, block: Some(block(&schema.block)) }
}

fn block(block: &Block) -> tfplugin5::schema::Block {
    tfplugin5::schema::Block {
        attributes: block.attributes.iter().map(attribute).collect(),
        block_types: block.blocks.iter().map(nested_block).collect(),
        description: block.description.clone(),
        description_kind: StringKind::Markdown.into(),
        ..Default::default()
    }
}

fn attribute(attribute: &Attribute) -> tfplugin5::schema::Attribute {
    tfplugin5::schema::Attribute {
        name: attribute.name.to_owned(),
        r#type: attribute.ty.to_json().to_string().into_bytes(),
        description: attribute.description.clone(),
        required: attribute.mode == Mode::Required,
        optional: matches!(attribute.mode, Mode::Optional | Mode::OptionalComputed),
        computed: attribute.is_computed(),
        sensitive: attribute.sensitive,
        description_kind: StringKind::Markdown.into(),
        write_only: attribute.write_only,
        ..Default::default()
    }
}

fn nested_block(nested: &NestedBlock) -> tfplugin5::schema::NestedBlock {
    use tfplugin5::schema::nested_block::NestingMode;
    let nesting = match nested.nesting {
        Nesting::Single => NestingMode::Single,
        Nesting::List => NestingMode::List,
        Nesting::Map => NestingMode::Map,
    };
    tfplugin5::schema::NestedBlock {
        type_name: nested.name.to_owned(),
        block: Some(block(&nested.block)),
        nesting: nesting.into(),
        // An optional single block needs equal limits. The provider validates the count of
        // other blocks itself.
        min_items: 0,
        max_items: 0,
    }
}

pub(crate) fn diagnostics(diagnostics: Diagnostics) -> Vec<tfplugin5::Diagnostic> {
    let to_wire = |diagnostic: Diagnostic| tfplugin5::Diagnostic {
        severity: match diagnostic.severity {
            Severity::Error => tfplugin5::diagnostic::Severity::Error,
            Severity::Warning => tfplugin5::diagnostic::Severity::Warning,
        }
        .into(),
        summary: printable(&Cli::current().adapt(&diagnostic.summary)),
        detail: printable(&Cli::current().adapt(&diagnostic.detail())),
        attribute: (diagnostic.path != Path::NONE)
            .then(|| path(&diagnostic.path.nearest_in_source())),
    };
    diagnostics.0.into_iter().map(to_wire).collect()
}

fn path(path: &Path) -> AttributePath {
    use attribute_path::{Step, step::Selector};
    // Core looks up a final key in the source, and crashes if it is written there as an
    // unquoted number (`tfdiags.hclRangeFromIndexStepAndAttribute`, OpenTofu 1.12). Point to
    // the whole map instead.
    let segments = match path.segments() {
        [map @ .., Segment::Key(key)] if key.parse::<f64>().is_ok() => map,
        all => all,
    };
    let steps = segments.iter().map(|segment| Step {
        selector: Some(match segment {
            Segment::Attribute(name) => Selector::AttributeName(name.to_string()),
            Segment::Name(name) => Selector::AttributeName(name.clone()),
            Segment::Key(key) => Selector::ElementKeyString(key.clone()),
            Segment::Index(index) => {
                Selector::ElementKeyInt((*index).try_into().unwrap_or(i64::MAX))
            }
        }),
    });
    AttributePath { steps: steps.collect() }
}
