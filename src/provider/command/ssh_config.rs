//! What `~/.ssh/config` says of a host, by the rules of `ssh_config(5)`: the first value counts.
//!
//! Only what the provider can do too is taken. `Match` is understood for `all` and `host`; what stands below any other is
//! left out.

use std::{
    io,
    path::{Path, PathBuf},
};

use crate::ssh::at_home;

/// How deep files include each other, as `ssh` allows it.
const DEEPEST: u32 = 16;

/// What is known of a host.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Settings {
    pub(super) host_name: Option<String>,
    pub(super) user: Option<String>,
    pub(super) port: Option<u16>,
    pub(super) identity_files: Vec<PathBuf>,
    /// Keys of the agent are not tried.
    pub(super) identities_only: Option<bool>,
    pub(super) known_hosts: Option<Vec<PathBuf>>,
    pub(super) proxy_jump: Option<String>,
}

/// Reads the lines that are for a host; a file that is not there says nothing.
pub(super) fn of_host(file: &Path, host: &str) -> Settings {
    let mut settings = Settings::default();
    read(file, host, DEEPEST, &mut settings);
    settings
}

/// Checks that the file and all that it includes can be read. As for `ssh`, only a file that `is_named` must exist.
///
/// # Errors
/// A sentence with the file and the cause.
pub(super) fn check_readable(file: &Path, is_named: bool) -> Result<(), String> {
    let mut pending = vec![(file.to_owned(), DEEPEST)];
    while let Some((file, depth)) = pending.pop() {
        let may_be_absent = !is_named || depth < DEEPEST;
        let text = match read_text(&file) {
            Ok(text) => text,
            Err(error)
                if may_be_absent
                    && matches!(
                        error.kind(),
                        io::ErrorKind::NotFound | io::ErrorKind::IsADirectory
                    ) =>
            {
                continue;
            }
            Err(error) => {
                return Err(format!(
                    "reading the ssh configuration {} failed: {error}",
                    file.display()
                ));
            }
        };
        for (keyword, values) in text.lines().map(words) {
            if keyword != "include" {
                continue;
            }
            if depth == 0 {
                return Err(format!(
                    "{} has too many nested Include lines",
                    file.display()
                ));
            }
            let files = values.iter().flat_map(|pattern| included(&file, pattern));
            pending.extend(files.map(|path| (path, depth - 1)));
        }
    }
    Ok(())
}

fn read_text(file: &Path) -> io::Result<String> {
    std::fs::read(file).map(planner::text::decode)
}

fn read(file: &Path, host: &str, depth: u32, settings: &mut Settings) {
    let text = read_text(file).unwrap_or_default();
    let mut is_for_host = true;
    for line in text.lines() {
        let (keyword, values) = words(line);
        match keyword.as_str() {
            "host" => is_for_host = matches(&values, host),
            "match" => is_for_host = match_applies(&values, host),
            "include" if is_for_host && depth > 0 => {
                for path in values.iter().flat_map(|pattern| included(file, pattern)) {
                    read(&path, host, depth - 1, settings);
                }
            }
            _ if is_for_host => settings.take(&keyword, &values, host),
            _ => {}
        }
    }
}

/// Keyword in lower case, and its values: `Keyword value "another value"` or `Keyword=value`. Quotes, escapes and comments are
/// those of `argv_split` in OpenSSH.
fn words(line: &str) -> (String, Vec<String>) {
    let line = line.trim();
    if line.starts_with('#') {
        return Default::default();
    }
    let end = line.find(|letter: char| letter.is_whitespace() || letter == '=');
    let (keyword, rest) = line.split_at(end.unwrap_or(line.len()));
    let rest = rest.trim_start();
    let rest = rest.strip_prefix('=').unwrap_or(rest);
    let (mut values, mut value, mut quote) = (Vec::new(), String::new(), None);
    let mut letters = rest.chars().peekable();
    while let Some(letter) = letters.next() {
        match (letter, quote) {
            ('#', None) if value.is_empty() => break,
            ('\\', _) => {
                let escaped = letters.next_if(|next| {
                    matches!(next, '"' | '\'' | '\\') || (*next == ' ' && quote.is_none())
                });
                value.push(escaped.unwrap_or(letter));
            }
            ('"' | '\'', None) => quote = Some(letter),
            (_, Some(open)) if letter == open => quote = None,
            (_, None) if letter.is_whitespace() => values.push(std::mem::take(&mut value)),
            _ => value.push(letter),
        }
    }
    values.push(value);
    values.retain(|value| !value.is_empty());
    (keyword.to_lowercase(), values)
}

/// Whether one of the patterns fits and none that begins with `!`.
fn matches(patterns: &[String], host: &str) -> bool {
    let refuses = |pattern: &String| {
        let denied = pattern.strip_prefix('!');
        denied.is_some_and(|pattern| fits(pattern.as_bytes(), host.as_bytes()))
    };
    let fits = |pattern: &String| fits(pattern.as_bytes(), host.as_bytes());
    patterns.iter().any(fits) && !patterns.iter().any(refuses)
}

/// `*` is any text and `?` any letter.
fn fits(pattern: &[u8], text: &[u8]) -> bool {
    match (pattern, text) {
        ([], []) => true,
        ([b'*', rest @ ..], _) => (0..=text.len()).any(|start| fits(rest, &text[start..])),
        ([b'?', rest @ ..], [_, others @ ..]) => fits(rest, others),
        ([one, rest @ ..], [other, others @ ..]) if one == other => fits(rest, others),
        _ => false,
    }
}

fn match_applies(criteria: &[String], host: &str) -> bool {
    match criteria {
        [all] => all.eq_ignore_ascii_case("all"),
        [kind, patterns] if matches!(kind.to_lowercase().as_str(), "host" | "originalhost") => {
            let patterns: Vec<String> = patterns.split(',').map(str::to_owned).collect();
            matches(&patterns, host)
        }
        _ => false,
    }
}

/// Files that a pattern names: relative to the directory of the file, with `*` in the last part.
fn included(file: &Path, pattern: &str) -> Vec<PathBuf> {
    let path = at_home(pattern);
    let path = match file.parent() {
        Some(directory) if path.is_relative() => directory.join(path),
        _ => path,
    };
    let (Some(directory), Some(name)) = (path.parent(), path.file_name()) else {
        return Vec::new();
    };
    let name = name.to_string_lossy().into_owned();
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    let is_named = |path: &PathBuf| {
        let own = path
            .file_name()
            .map(|own| own.to_string_lossy().into_owned());
        own.is_some_and(|own| fits(name.as_bytes(), own.as_bytes()))
    };
    let mut files: Vec<PathBuf> = entries.map(|entry| entry.path()).filter(is_named).collect();
    files.sort();
    files
}

impl Settings {
    fn take(&mut self, keyword: &str, values: &[String], host: &str) {
        let Some(first) = values.first() else {
            return;
        };
        let text = |place: &mut Option<String>| {
            place.get_or_insert_with(|| first.replace("%h", host));
        };
        match keyword {
            "hostname" => text(&mut self.host_name),
            "user" => text(&mut self.user),
            "proxyjump" => text(&mut self.proxy_jump),
            "port" => self.port = self.port.or_else(|| first.parse().ok()),
            "identityfile" => self
                .identity_files
                .push(at_home(&first.replace("%h", host))),
            "identitiesonly" => {
                let is_on = matches!(first.to_lowercase().as_str(), "yes" | "true");
                self.identities_only.get_or_insert(is_on);
            }
            "userknownhostsfile" => {
                let files = values.iter().map(|file| at_home(file));
                self.known_hosts.get_or_insert_with(|| files.collect());
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn the_first_value_for_a_host_counts() {
        let directory = tempfile::tempdir().expect("a directory");
        let file = directory.path().join("config");
        let more = "User = \"from include\"\n";
        fs::write(directory.path().join("more.conf"), more).expect("written");
        let text = "# a comment\nHost 10.0.1.* !10.0.1.9\n  User ops\n  IdentityFile /keys/%h\n  \
                    ProxyJump=jump@bastion:2222\n\nHost db\n  HostName %h.example\n  Port 2200\n\n\
                    Match exec \"true\"\n  User nobody\n\nMatch host 10.*\n  IdentitiesOnly yes\n\
                    Match all\n  IdentityFile /keys/all\n  Include *.conf\n";
        fs::write(&file, text).expect("written");
        let member = of_host(&file, "10.0.1.11");
        assert_eq!(member.user.as_deref(), Some("ops"));
        let keys = ["/keys/10.0.1.11", "/keys/all"].map(PathBuf::from);
        assert_eq!(member.identity_files, keys);
        assert_eq!(member.proxy_jump.as_deref(), Some("jump@bastion:2222"));
        assert_eq!(member.identities_only, Some(true));
        let named = of_host(&file, "db");
        assert_eq!(named.host_name.as_deref(), Some("db.example"));
        assert_eq!(
            (named.port, named.user.as_deref()),
            (Some(2200), Some("from include"))
        );
        assert_eq!(
            of_host(&file, "10.0.1.9").user.as_deref(),
            Some("from include")
        );
        assert_eq!(
            of_host(&directory.path().join("none"), "db"),
            Settings::default()
        );
    }

    #[test]
    fn reads_the_file_as_editors_save_it() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        for text in [
            &b"# M\xfcller\nHost db\n  User ops\n"[..],
            b"\xef\xbb\xbfHost web\r\n  User www\r\nHost db\r\n  User ops\r\n",
            b"Host web # not db\n  User www\nMatch Host db # production\n  User 'ops'\n",
        ] {
            fs::write(file.path(), text).expect("written");
            let user = of_host(file.path(), "db").user;
            assert_eq!(user.as_deref(), Some("ops"), "{}", text.escape_ascii());
        }
    }

    #[test]
    fn splits_values_as_openssh_does() {
        let (_, values) = words(r##"UserKnownHostsFile my\ hosts "it's" a#b "#c" c:\d # comment"##);
        assert_eq!(values, ["my hosts", "it's", "a#b", "#c", r"c:\d"]);
    }
}
