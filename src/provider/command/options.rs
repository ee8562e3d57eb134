//! Options of commands, as Go's programs take them, and so tofu and terraform: one hyphen or two, `-name value` or
//! `-name=value`.

use std::collections::BTreeMap;

/// An option of a command.
pub(super) struct Flag {
    /// Without hyphens.
    pub(super) name: &'static str,
    /// What its value is called; empty if it takes none.
    pub(super) value: &'static str,
    pub(super) about: &'static str,
}

/// What the user typed after the name of a command.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Given<'a> {
    pub(super) words: Vec<&'a str>,
    flags: BTreeMap<&'static str, Vec<&'a str>>,
}

impl<'a> Given<'a> {
    /// Tells options from words.
    ///
    /// # Errors
    /// A sentence: there is no such option, or its value is missing.
    pub(super) fn read(words: &[&'a str], flags: &[&'static [Flag]]) -> Result<Self, String> {
        let mut given = Self::default();
        let mut words = words.iter();
        while let Some(word) = words.next() {
            // A lone hyphen stands for standard input.
            let Some(option) = word.strip_prefix('-').filter(|rest| !rest.is_empty()) else {
                given.words.push(word);
                continue;
            };
            let option = option.strip_prefix('-').unwrap_or(option);
            let (name, value) = match option.split_once('=') {
                Some((name, value)) => (name, Some(value)),
                None => (option, None),
            };
            let mut all = flags.iter().copied().flatten();
            let flag = all.find(|flag| flag.name == name);
            let flag = flag.ok_or_else(|| format!("does not take `{word}`"))?;
            let value = match (flag.value, value) {
                ("", None) => "",
                ("", Some(_)) => return Err(format!("takes no value for `--{name}`")),
                (_, Some(value)) => value,
                (what, None) => words
                    .next()
                    .ok_or_else(|| format!("needs a value for `--{name}`: {what}"))?,
            };
            given.flags.entry(flag.name).or_default().push(value);
        }
        Ok(given)
    }

    /// Whether an option was given.
    pub(super) fn has(&self, name: &str) -> bool {
        self.flags.contains_key(name)
    }

    /// The last value of an option.
    pub(super) fn value(&self, name: &str) -> Option<&'a str> {
        self.flags.get(name)?.last().copied()
    }

    /// All values of an option, which may also stand behind each other, separated by commas.
    pub(super) fn values(&self, name: &str) -> impl Iterator<Item = &'a str> {
        let values = self.flags.get(name).into_iter().flatten();
        values
            .flat_map(|value| value.split(','))
            .filter(|value| !value.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FLAGS: &[Flag] = &[
        Flag {
            name: "json",
            value: "",
            about: "",
        },
        Flag {
            name: "host",
            value: "HOST",
            about: "",
        },
    ];

    #[test]
    fn tells_options_from_words_as_tofu_does() {
        let words = ["a", "-json", "--host", "b,c", "-host=d", "-"];
        let given = Given::read(&words, &[FLAGS]).expect("options");
        assert_eq!(given.words, ["a", "-"]);
        assert!(given.has("json"));
        assert_eq!(given.values("host").collect::<Vec<_>>(), ["b", "c", "d"]);
        assert_eq!(given.value("host"), Some("d"));
        for (words, why) in [
            (&["--all"][..], "does not take `--all`"),
            (&["--host"], "needs a value for `--host`: HOST"),
            (&["--json=1"], "takes no value for `--json`"),
        ] {
            assert_eq!(Given::read(words, &[FLAGS]), Err(why.to_owned()));
        }
    }
}
