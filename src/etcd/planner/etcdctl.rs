//! The arguments that the `etcdctl` command refuses to pass on.
//!
//! Every user of a host can read the arguments of its processes, and `snapshot save` would leave
//! the unencrypted database there. etcdctl accepts any unique abbreviation of a command, with flags
//! in between, so `-w json snap sa x` is refused too.

/// The flags of etcdctl, and of `user add`, that take no value.
const SWITCHES: [&str; 9] = [
    "--debug",
    "--help",
    "-h",
    "--hex",
    "--insecure-discovery",
    "--insecure-skip-tls-verify",
    "--insecure-transport",
    "--interactive",
    "--no-password",
];

/// Why etcdctl is not run. It never quotes an argument.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error(
        "the arguments contain a password, which every user of the host could read. Omit it, and \
         etcdctl asks for it on standard input"
    )]
    Password,
    #[error(
        "`snapshot save` would leave the unencrypted database on the host. Run \
         `terraform-provider-etcd backup`, or use etcd_snapshot"
    )]
    Snapshot,
}

/// What etcdctl may read from its standard input.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Input {
    /// It stays unread, for a shell loop that reads it.
    Nothing,
    Data,
    /// It prompts for one, which a terminal must not show.
    Password,
}

pub fn check(arguments: &[String]) -> Result<Input, Refusal> {
    let end = arguments.iter().position(|argument| argument == "--").unwrap_or(arguments.len());
    let (options, operands) = arguments.split_at(end);
    let mut words = Vec::new();
    let mut is_value = false;
    let mut logs_in = false;
    for (index, argument) in options.iter().enumerate() {
        let next = options.get(index + 1).map_or("", String::as_str);
        let (flag, value) = argument.split_once('=').unwrap_or((argument, next));
        let names_user = matches!(flag, "--user" | "--dest-user");
        let is_password = matches!(flag, "--password" | "--dest-password" | "--new-user-password");
        if is_password || flag == "--auth-jwt-token" || (names_user && value.contains(':')) {
            return Err(Refusal::Password);
        }
        logs_in |= names_user;
        let is_flag = argument.starts_with('-') && !is_value;
        if !is_flag && !is_value {
            words.push(argument.as_str());
        }
        // A short flag may have its value attached, as in `-wjson`.
        let may_take_next = !argument.contains('=') && (flag.starts_with("--") || flag.len() == 2);
        is_value = is_flag && may_take_next && !SWITCHES.contains(&flag);
    }
    words.extend(operands.iter().skip(1).map(String::as_str));
    match words[..] {
        [first, second, ..] if "snapshot".starts_with(first) && "save".starts_with(second) => {
            Err(Refusal::Snapshot)
        }
        [first, second, name, ..]
            if "user".starts_with(first) && "add".starts_with(second) && name.contains(':') =>
        {
            Err(Refusal::Password)
        }
        [first, second, ..]
            if "user".starts_with(first)
                && ["add", "passwd"].iter().any(|one| one.starts_with(second)) =>
        {
            Ok(Input::Password)
        }
        _ if logs_in => Ok(Input::Password),
        [first] | [first, _] if "put".starts_with(first) => Ok(Input::Data),
        [first, ..] if ["txn", "watch", "lock"].iter().any(|one| one.starts_with(first)) => {
            Ok(Input::Data)
        }
        _ => Ok(Input::Nothing),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check_line(line: &str) -> Result<Input, Refusal> {
        check(&line.split(' ').map(str::to_owned).collect::<Vec<_>>())
    }

    #[test]
    fn refuses_every_spelling_of_a_password_and_of_a_snapshot() {
        for line in [
            "--user app:s3cret get a",
            "get a --user=app:s3cret",
            "get --prefix --password s3cret a",
            "user add app:s3cret",
            "u a --interactive app:s3cret",
            "user add -- app:s3cret",
            "user add app --new-user-password=s3cret",
            "make-mirror --dest-user app:s3cret other:2379",
        ] {
            assert_eq!(check_line(line), Err(Refusal::Password), "{line}");
        }
        for line in ["snapshot save x", "-w json snap --debug sa x", "-wjson --hex snapshot save x"]
        {
            assert_eq!(check_line(line), Err(Refusal::Snapshot), "{line}");
        }
    }

    #[test]
    fn passes_on_keys_and_values_that_look_like_those() {
        for line in ["put snapshot save", "put -- --password app:x", "snapshot status x"] {
            assert_eq!(check_line(line), Ok(Input::Nothing), "{line}");
        }
        for line in ["put --lease 7 a", "put --prev-kv a", "txn"] {
            assert_eq!(check_line(line), Ok(Input::Data), "{line}");
        }
        for line in ["get --user app a:b", "user add app --endpoints https://10.0.1.11:2379"] {
            assert_eq!(check_line(line), Ok(Input::Password), "{line}");
        }
    }
}
