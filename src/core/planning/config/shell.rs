//! Values in the shell commands that hints suggest.

/// Quotes a value for a shell. Any user of a host can choose the arguments and the certificate of a
/// process.
pub fn quote(text: &str) -> String {
    let is_plain =
        |character: char| character.is_ascii_alphanumeric() || "/._:@,=+-[]".contains(character);
    if !text.is_empty() && text.chars().all(is_plain) {
        return text.to_owned();
    }
    format!("'{}'", text.replace(char::is_control, " ").replace('\'', "'\\''"))
}

/// The command that logs in to a host.
pub fn ssh_command(host: &str, user: &str, port: u16) -> String {
    let port = if port == 22 { String::new() } else { format!("-p {port} ") };
    format!("ssh {port}{}@{}", quote(user), quote(host))
}
