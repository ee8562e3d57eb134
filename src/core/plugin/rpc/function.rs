//! The `CallFunction` RPC.

use std::sync::Arc;

use super::{Rpc, decode, encode};
use crate::{
    printable::printable,
    tfplugin5::{self as wire, DynamicValue, FunctionError},
};

/// An error message, and the index of the invalid argument if there is one.
type Failure = (String, Option<i64>);

pub(super) async fn call(
    rpc: &Rpc,
    request: wire::call_function::Request,
) -> wire::call_function::Response {
    match evaluate(rpc, request).await {
        Ok(result) => wire::call_function::Response { result: Some(result), error: None },
        Err((text, function_argument)) => wire::call_function::Response {
            result: None,
            error: Some(FunctionError { text: printable(&text), function_argument }),
        },
    }
}

async fn evaluate(
    rpc: &Rpc,
    request: wire::call_function::Request,
) -> Result<DynamicValue, Failure> {
    let name = request.name.as_str();
    let callable = rpc.catalog.functions.get(name).cloned();
    let callable = callable.ok_or_else(|| (format!("function {name} does not exist"), None))?;
    let parameters = &callable.signature.parameters;
    let given = request.arguments.len();
    let expected = parameters.len();
    if given != expected {
        return Err((format!("{name} takes {expected} argument(s), not {given}"), None));
    }
    let mut arguments = Vec::new();
    for (index, (argument, (name, ty, _))) in (0..).zip(request.arguments.iter().zip(parameters)) {
        let value = decode(Some(argument), ty);
        arguments.push(value.map_err(|_| (format!("{name} is not a {ty}"), Some(index)))?);
    }
    let function = Arc::clone(&callable.function);
    let work = async move { function.call(arguments).await };
    let failed = |_| Err(("bug in the provider: the function panicked".to_owned(), None));
    let result = rpc.work.run("CallFunction", name, work, failed).await?;
    let (result, defect) = encode(result, &callable.signature.result);
    if defect.has_errors() {
        let text = "bug in the provider: the result does not have the declared type";
        return Err((text.to_owned(), None));
    }
    Ok(result)
}
