//! The options of an etcd process, read as etcd reads them (`etcdmain/config.go`).

mod yaml;

use std::collections::BTreeMap;

use crate::{observation::facts::Process, options::found::canonical};
use formats::terminal::printable;

/// Values by flag name, in the form that a flag has. An option that is not set is absent.
pub(crate) type Values = BTreeMap<String, String>;

const CONFIG_FILE: &str = "config-file";

/// The options of a process by flag name; none if its configuration file cannot be read.
pub fn options_of(process: &Process) -> BTreeMap<String, String> {
    read_options(process).unwrap_or_default()
}

/// The options of a process. Like etcd, this ignores flags and environment variables if there is a
/// configuration file.
///
/// # Errors
/// A clause that explains why the configuration file cannot be read.
pub(crate) fn read_options(process: &Process) -> Result<Values, String> {
    let mut options = variables(process);
    options.extend(flags(&process.arguments));
    let path = options.remove(CONFIG_FILE).filter(|path| !path.is_empty());
    let path = path.map(|path| printable(&path));
    if !process.configuration.is_empty() {
        options = yaml::read(&process.configuration).map_err(|error| {
            let path = path.as_deref().unwrap_or("file");
            format!("its configuration {path} cannot be parsed: {error}")
        })?;
    } else if let Some(path) = path {
        let why = if process.is_contained {
            "is inside a container"
        } else {
            "is missing, empty or a symbolic link"
        };
        return Err(format!("its configuration {path} {why}"));
    }
    let printable = options.into_iter().map(|(name, value)| {
        let value = canonical(&name, &printable(&value));
        (printable(&name), value)
    });
    Ok(printable.filter(|(_, value)| !value.is_empty()).collect())
}

/// Whether a boolean option is enabled, in any spelling of Go's `strconv.ParseBool`.
pub(super) fn is_enabled(options: &Values, name: &str) -> bool {
    let value = options.get(name).map(|value| value.to_lowercase());
    matches!(value.as_deref(), Some("1" | "t" | "true"))
}

/// The entries of a comma-separated list of URLs.
pub(super) fn urls<'a>(options: &'a Values, name: &str) -> impl Iterator<Item = &'a str> {
    let list = options.get(name).into_iter();
    let urls = list.flat_map(|urls| urls.split(','));
    urls.map(|url| url.trim().trim_end_matches('/'))
}

fn variables(process: &Process) -> Values {
    let variables = process.environment.iter().filter_map(|(name, value)| {
        let name = name.strip_prefix("ETCD_")?;
        Some((name.to_lowercase().replace('_', "-"), value.clone()))
    });
    variables.collect()
}

/// etcd takes no positional arguments, so a word that is not a flag is the value of the flag before
/// it.
fn flags(arguments: &[String]) -> Values {
    fn flag(argument: &str) -> Option<&str> {
        let flag = argument.strip_prefix('-')?.trim_start_matches('-');
        flag.starts_with(char::is_alphabetic).then_some(flag)
    }
    let mut options = Values::new();
    let mut arguments = arguments.iter().skip(1).peekable();
    while let Some(argument) = arguments.next() {
        let Some(word) = flag(argument) else { continue };
        let (name, value) = word.split_once('=').unwrap_or_else(|| {
            let value = arguments.next_if(|next| flag(next).is_none() && *next != "--");
            (word, value.map_or("true", String::as_str))
        });
        options.insert(name.to_owned(), value.to_owned());
    }
    options
}

#[cfg(test)]
mod tests;
