//! The syntax of unit files (systemd.syntax(7)) and of environment files (systemd.exec(5)).

/// The assignments in a unit file, in order, with continuation lines joined.
pub(super) fn settings(text: &str) -> Vec<(String, String)> {
    let mut found = Vec::new();
    let mut joined = String::new();
    // A comment does not end a continuation.
    let lines = text.lines().map(str::trim);
    for line in lines.filter(|line| !line.starts_with(['#', ';'])).chain([""]) {
        if let Some(start) = line.strip_suffix('\\') {
            joined.extend([start, " "]);
            continue;
        }
        joined.push_str(line);
        if let Some((name, value)) = joined.split_once('=') {
            found.push((name.trim().to_owned(), value.trim().to_owned()));
        }
        joined.clear();
    }
    found
}

/// Splits a value at whitespace, and removes its quotes and backslashes.
pub(super) fn words(text: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut word = None::<String>;
    let mut quote = None;
    let mut characters = text.chars();
    while let Some(character) = characters.next() {
        if quote.is_none() && character.is_whitespace() {
            words.extend(word.take());
            continue;
        }
        let word = word.get_or_insert_default();
        match character {
            '\\' => word.extend(characters.next()),
            '"' | '\'' if quote.is_none() => quote = Some(character),
            _ if quote == Some(character) => quote = None,
            _ => word.push(character),
        }
    }
    words.extend(word);
    words
}

/// The variables in an environment file. A `#` starts a comment only at the start of a line.
pub(super) fn variables(text: &str) -> Vec<(String, String)> {
    let settings = settings(&text.replace("\\\n", "")).into_iter();
    let unquoted = settings.map(|(name, value)| {
        if value.starts_with(['"', '\'']) { (name, words(&value).concat()) } else { (name, value) }
    });
    unquoted.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_continuation_skips_comments() {
        let text = "[Service]\r\n; A=1\r\nExecStart = /bin/a \\\r\n# --b \\\r\n  --c\r\n";
        assert_eq!(settings(text), [("ExecStart".to_owned(), "/bin/a  --c".to_owned())]);
    }

    #[test]
    fn quotes_group_words() {
        assert_eq!(
            words(r#"a "b c" --d='e "f"' "" "\"g\"""#),
            ["a", "b c", "--d=e \"f\"", "", "\"g\""]
        );
    }

    #[test]
    fn variables_lose_their_quotes() {
        let found = variables("#A=1\nB=\"a b\"\n C = 'c'\nD=d,\\\ne # f\n");
        assert_eq!(format!("{found:?}"), r#"[("B", "a b"), ("C", "c"), ("D", "d,e # f")]"#);
    }
}
