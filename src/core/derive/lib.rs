//! `#[derive(Model)]`. The trait `model::Model` documents its options.

mod options;

use proc_macro2::TokenStream;
use quote::{format_ident, quote};
use syn::{Data, DeriveInput, Error, Field, Ident, ext::IdentExt as _, parse_macro_input};

use crate::options::Options;

/// Generates the schema, the decoding, the encoding and the attribute names of a struct.
#[proc_macro_derive(Model, attributes(tf))]
pub fn derive_model(input: proc_macro::TokenStream) -> proc_macro::TokenStream {
    let input = parse_macro_input!(input as DeriveInput);
    expand(&input).unwrap_or_else(Error::into_compile_error).into()
}

/// What one field contributes to each generated item.
#[derive(Default)]
struct Parts {
    constant: TokenStream,
    /// Implements `AsRef` and `AsMut` for a flattened model.
    accessors: TokenStream,
    first: TokenStream,
    declare: TokenStream,
    decode: TokenStream,
    write: TokenStream,
    unknown: TokenStream,
    mark_unknown: TokenStream,
}

fn expand(input: &DeriveInput) -> syn::Result<TokenStream> {
    let Data::Struct(data) = &input.data else {
        return Err(Error::new_spanned(input, "a model is a struct"));
    };
    let fields: Vec<Parts> =
        data.fields.iter().map(|field| parts(&input.ident, field)).collect::<Result<_, _>>()?;
    let Some(Parts { first, .. }) = fields.first() else {
        return Err(Error::new_spanned(input, "a model has at least one field"));
    };
    let all = |part: fn(&Parts) -> &TokenStream| -> TokenStream {
        fields.iter().map(part).cloned().collect()
    };
    let constants = all(|field| &field.constant);
    let declare = all(|field| &field.declare);
    let decode = all(|field| &field.decode);
    let write = all(|field| &field.write);
    let unknown = all(|field| &field.unknown);
    let mark_unknown = all(|field| &field.mark_unknown);
    let accessors = all(|field| &field.accessors);
    let name = &input.ident;
    let description = Options::parse(&input.attrs)?.description;
    Ok(quote! {
        #[allow(dead_code, missing_docs, reason = "each field has a constant")]
        impl #name { #constants }
        #accessors

        #[automatically_derived]
        impl ::model::Model for #name {
            const FIRST: &'static str = #first;

            fn block() -> ::model::Block {
                let mut block = ::model::Block::new(#description);
                #declare
                block
            }

            #[allow(clippy::disallowed_methods, reason = "the names come from the fields")]
            fn from_value(value: &::model::Value, diagnostics: &mut ::model::Diagnostics) -> Self {
                Self { #decode }
            }

            fn write(&self, attributes: &mut ::std::collections::BTreeMap<String, ::model::Value>) {
                #write
            }

            fn unknown_inputs(&self) -> Vec<::model::AttributeName> {
                let mut names = Vec::new();
                #unknown
                names
            }

            fn mark_computed_unknown(&mut self) { #mark_unknown }
        }
    })
}

fn parts(owner: &Ident, field: &Field) -> syn::Result<Parts> {
    let Some(ident) = &field.ident else {
        return Err(Error::new_spanned(field, "the fields of a model have names"));
    };
    let options = Options::parse(&field.attrs)?;
    let ty = &field.ty;
    let visibility = &field.vis;
    if options.has("flatten") {
        let model = quote!(<#ty as ::model::Model>);
        let block = options.flattened.unwrap_or_else(|| quote!(#model::block()));
        return Ok(Parts {
            accessors: quote! {
                impl AsRef<#ty> for #owner { fn as_ref(&self) -> &#ty { &self.#ident } }
                impl AsMut<#ty> for #owner { fn as_mut(&mut self) -> &mut #ty { &mut self.#ident } }
            },
            first: quote!(#model::FIRST),
            declare: quote!(block.extend(#block);),
            decode: quote!(#ident: #model::from_value(value, diagnostics),),
            write: quote!(#model::write(&self.#ident, attributes);),
            unknown: quote!(names.extend(#model::unknown_inputs(&self.#ident));),
            mark_unknown: quote!(#model::mark_computed_unknown(&mut self.#ident);),
            ..Parts::default()
        });
    }
    let name = ident.unraw().to_string();
    let constant = format_ident!("{}", name.to_uppercase());
    let as_field = quote!(<#ty as ::model::field::Field>);
    let description = &options.description;
    let (path, declare) = if options.has("block") {
        let blocks = quote!(<#ty as ::model::field::Blocks>);
        (
            quote!(block(#name, #blocks::NESTING, <#blocks::Model as ::model::Model>::FIRST)),
            quote!(block.blocks.push(#blocks::nested(#name, #description));),
        )
    } else {
        let mode = format_ident!("{}", options.mode());
        let flags = ["sensitive", "write_only"].into_iter().filter(|flag| options.has(flag));
        let flags = flags.map(|flag| format_ident!("{flag}"));
        let nested = options.has("nested").then(|| quote!(.with_members(&#as_field::members())));
        let attribute = quote!(::model::Attribute::#mode(#name, #as_field::ty(), #description));
        (quote!(new(#name)), quote!(block.attributes.push(#attribute #(.#flags())* #nested);))
    };
    let is_computed = options.mode() == "computed";
    let is_input = !is_computed && !options.has("write_only") && !options.has("may_be_unknown");
    let when = |is_due: bool, code| if is_due { code } else { TokenStream::new() };
    Ok(Parts {
        constant: quote!(
            #visibility const #constant: ::model::AttributeName = ::model::AttributeName::#path;
        ),
        first: quote!(#name),
        declare,
        decode: quote!(
            #ident: ::model::field::decode_at(
                value.get(#name), || Self::#constant.into(), diagnostics
            ),
        ),
        write: quote!(attributes.insert(#name.to_owned(), #as_field::encode(&self.#ident));),
        unknown: when(
            is_input,
            quote!(if !#as_field::is_wholly_known(&self.#ident) { names.push(Self::#constant); }),
        ),
        mark_unknown: when(is_computed, quote!(self.#ident = <#ty>::unknown();)),
        ..Parts::default()
    })
}
