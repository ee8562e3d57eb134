//! The doc comment and the `#[tf(...)]` options of a struct or a field.

use proc_macro2::TokenStream;
use quote::quote;
use syn::{Attribute, Expr, ExprLit, Lit, Meta, Token};

const FLAGS: [&str; 8] = [
    "optional",
    "computed",
    "sensitive",
    "write_only",
    "nested",
    "may_be_unknown",
    "block",
    "flatten",
];

#[derive(Default)]
pub(crate) struct Options {
    flags: Vec<&'static str>,
    /// An expression of type `&str`.
    pub(crate) description: TokenStream,
    /// The expression after `flatten =`.
    pub(crate) flattened: Option<TokenStream>,
}

impl Options {
    pub(crate) fn parse(attributes: &[Attribute]) -> syn::Result<Self> {
        let comment = markdown(attributes.iter().filter_map(doc_line));
        let mut options = Self { description: quote!(#comment), ..Self::default() };
        for attribute in attributes.iter().filter(|one| one.path().is_ident("tf")) {
            attribute.parse_nested_meta(|option| {
                if option.path.is_ident("description") {
                    let text: Expr = option.value()?.parse()?;
                    options.description = quote!(AsRef::<str>::as_ref(&#text));
                    return Ok(());
                }
                let flag = FLAGS.into_iter().find(|flag| option.path.is_ident(flag));
                let flag = flag.ok_or_else(|| {
                    option.error(format!("expected description, {}", FLAGS.join(", ")))
                })?;
                options.flags.push(flag);
                if flag == "flatten" && option.input.peek(Token![=]) {
                    let block: Expr = option.value()?.parse()?;
                    options.flattened = Some(quote!(#block));
                }
                Ok(())
            })?;
        }
        Ok(options)
    }

    pub(crate) fn has(&self, flag: &str) -> bool {
        self.flags.contains(&flag)
    }

    /// The constructor of `model::Attribute`.
    pub(crate) fn mode(&self) -> &'static str {
        match (self.has("optional"), self.has("computed")) {
            (false, false) => "required",
            (true, false) => "optional",
            (false, true) => "computed",
            (true, true) => "optional_computed",
        }
    }
}

fn doc_line(attribute: &Attribute) -> Option<String> {
    match &attribute.meta {
        Meta::NameValue(pair) if pair.path.is_ident("doc") => match &pair.value {
            Expr::Lit(ExprLit { lit: Lit::Str(line), .. }) => Some(line.value()),
            _ => None,
        },
        _ => None,
    }
}

/// Unwraps the lines of a doc comment. Paragraphs and list items stay on lines of their own.
fn markdown(lines: impl Iterator<Item = String>) -> String {
    let mut text = String::new();
    for line in lines {
        let line = line.trim();
        let separator = match line {
            "" => "\n\n",
            _ if text.is_empty() || text.ends_with('\n') => "",
            _ if line.starts_with("- ") => "\n",
            _ => " ",
        };
        text = text + separator + line;
    }
    text
}
