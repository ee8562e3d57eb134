//! Launches the helper on a host over one channel, uploading it first if it is missing.
//!
//! Waits for the helper's first line, and leaves the rest of the stream to the caller. Nothing is
//! sent until the host requests it with a line that contains the nonce, so neither the password nor
//! the binary can reach a login script.

use std::time::Duration;

use aws_lc_rs::rand;
use bytes::Bytes;
use russh::{ChannelMsg, ChannelReadHalf, ChannelWriteHalf, client::Msg};
use tokio::time::{Instant, timeout_at};
use tracing::{debug, info, warn};

use crate::{
    Error, Secret,
    helper::{Architecture, Helper, HelperSource},
    pipe::{Pipe, Watch},
    refusal::{End, Refusal, disables_login},
    relay::Participant,
    session::Session,
    text::{self, Tail},
};

/// The maximum size of a banner before the helper's first line.
const MAX_BANNER_BYTES: usize = 64 << 10;

/// The helper is uploaded in chunks of this size, each with its own timeout.
const PIECE_BYTES: usize = 256 << 10;

/// How long the launch script may try to fetch the helper from another host: the sum of its two
/// timeouts.
const FETCH_LIMIT: Duration = Duration::from_secs(20);

/// Where helpers are kept on a host.
pub(crate) const CACHE: &str = "/opt/etcd-node/cache";

/// Starts the helper for the host's architecture, after reading it from stdin if it is not cached.
///
/// One line without single quotes, exclamation marks and backslashes, so that sh, bash, zsh, dash,
/// csh and fish hand it to `sh -c` as it is. Arguments: nonce, cache directory, how far the file in
/// the cache is trusted ([`Trust`]), then for each architecture of [`Architecture::ALL`] the hash
/// of its helper or a dash. `cat` could not detect the end of the binary, so `head -c` reads as
/// many bytes as the preceding line specifies. The file is flushed before it is renamed, so that it
/// is complete or absent after a power failure.
///
/// If an address, a port and a token follow the size, the script fetches the uncompressed helper
/// from that host with bash's `/dev/tcp`. If bash or `timeout` is missing, the host is unreachable
/// or the hash differs, it requests the helper again.
const SCRIPT: &str = concat!(
    r#"umask 022; k=$1; c=$2; m=$(uname -m) || exit 126; h=-; "#,
    r#"case $m in x86_64) h=$4;; aarch64) h=$5;; esac; "#,
    r#"if [ $h = - ]; then echo ETCD-NODE-NONE $k $m; exit 0; fi; "#,
    r#"d=$c/$h; f=$d/etcd-node; "#,
    r#"if [ $3 = hash ]; then s=$(sha256sum $f 2>/dev/null); [ x${s%% *} = x$h ] && chmod 0755 $f || rm -f $f; fi; "#,
    r#"if [ -s $f ]; then exec $f serve $k; fi; "#,
    r#"for p in head gzip sha256sum mkdir chmod mv rm; do command -v $p >/dev/null 2>&1 || { echo ETCD-NODE-FAIL-TOOL $p >&2; exit 3; }; done; "#,
    r#"t=$c/.new-$k; mkdir -p $d && : >$t || exit 4; "#,
    r#"trap "rm -f $t" EXIT; trap "exit 9" HUP INT TERM PIPE; "#,
    r#"echo ETCD-NODE-NEED $k $m; read -r n a p o || exit 5; "#,
    r#"if [ -n "$a" ]; then x=/dev/tcp/$a/$p; { timeout 5 bash --norc -c ": <$x" </dev/null && printf %s $o | "#,
    r#"timeout 15 bash --norc -c "exec 3<>$x && cat >&3 && exec head -c $n <&3"; } >$t 2>/dev/null; s=$(sha256sum $t); "#,
    r#"[ ${s%% *} = $h ] || { a=; echo ETCD-NODE-NEED $k $m; read -r n || exit 5; }; fi; "#,
    r#"if [ -z "$a" ]; then head -c $n | gzip -dc >$t || exit 6; s=$(sha256sum $t); fi; "#,
    r#"if [ ${s%% *} = $h ]; then :; else echo ETCD-NODE-FAIL-SUM >&2; exit 7; fi; "#,
    r#"chmod 0755 $t && { sync $t 2>/dev/null || sync; } && mv -f $t $f || exit 8; trap - EXIT HUP INT TERM PIPE; "#,
    r#"if command -v restorecon >/dev/null 2>&1; then restorecon -R $d >/dev/null 2>&1; fi; "#,
    r#"u=$(readlink -f $c/../current 2>/dev/null); i=0; "#,
    r#"for x in $(ls -1t $c); do if [ ${#x} -eq 64 ]; then i=$((i+1)); if [ $i -gt 3 ]; then "#,
    r#"case $u/ in */$x/*) ;; *) rm -rf $c/$x;; esac; fi; fi; done; "#,
    r#"find $c -maxdepth 1 -name ".new-*" -mmin +60 -exec rm -f {} + 2>/dev/null; "#,
    r#"exec $f serve $k"#,
);

/// How far the helper in a host's cache is trusted. It was verified before it was renamed, and
/// hashing it at every launch would dominate the launch time (45 ms of 60).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Trust {
    /// The cached helper is started without verification.
    Name,
    /// The cached helper is verified, and uploaded again on a mismatch. Used after a failed launch,
    /// because a file system repair or a manual change may have corrupted it.
    Hash,
}

/// The login user and the launch settings.
pub(crate) struct Launch<'a> {
    pub(crate) host: &'a str,
    pub(crate) user: &'a str,
    pub(crate) sudo_password: Option<&'a Secret>,
    pub(crate) helpers: &'a HelperSource,
    pub(crate) cache: &'a str,
    pub(crate) trust: Trust,
    /// The timeout for the first line, and for each chunk of the upload.
    pub(crate) limit: Duration,
}

/// A helper that is ready.
pub(crate) struct Launched {
    pub(crate) pipe: Pipe,
    pub(crate) watch: Watch,
    pub(crate) version: String,
}

/// The output received so far.
struct Received {
    /// Output that is not in a complete line yet.
    pending: Vec<u8>,
    banner_bytes: usize,
    output: Tail,
    errors: Tail,
    /// Both streams, for classifying a failure. Bounded like the banner.
    all: String,
    gave_password: bool,
    /// The sudo prompt, which is omitted from messages because it would only confuse.
    prompt: String,
}

/// The last answer to the launch script's request for the helper.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Delivered {
    Nothing,
    /// The address of another host.
    Offer,
    Upload,
}

/// A protocol line of the launch script or the helper.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Line {
    Ready { version: String },
    Need { machine: String },
    None { machine: String },
}

impl Launch<'_> {
    /// Starts the helper over a new channel of `session`.
    pub(crate) async fn start(
        &self,
        session: &Session,
        relay: &mut Participant<'_>,
    ) -> Result<Launched, Error> {
        let nonce = nonce();
        let connection_lost = |_| self.connection_lost("starting the helper");
        let channel = session.handle.channel_open_session().await.map_err(|error| match error {
            russh::Error::ChannelOpenFailure(_) => {
                self.refused(Refusal::ExecRefused, String::new())
            }
            _ => self.connection_lost("opening a channel"),
        })?;
        let prompt = format!("etcd-node-{nonce}-password:");
        channel.exec(true, self.command(&nonce, &prompt)).await.map_err(connection_lost)?;
        let (mut read, write) = channel.split();
        let mut received = Received {
            pending: Vec::new(),
            banner_bytes: 0,
            output: Tail::default(),
            errors: Tail::default(),
            all: String::new(),
            gave_password: false,
            prompt,
        };
        let mut end = None;
        let mut delivered = Delivered::Nothing;
        let mut deadline = Instant::now() + self.limit;
        loop {
            let Ok(message) = timeout_at(deadline, read.wait()).await else {
                return Err(self.timeout_error(&received));
            };
            match message {
                Some(ChannelMsg::Failure) => {
                    return Err(self.refused(Refusal::ExecRefused, received.excerpt(self)));
                }
                Some(ChannelMsg::Data { data }) => {
                    received.pending.extend_from_slice(&data);
                    if received.has_report() {
                        return Err(self.refused(Refusal::ReadOnlyLogin, String::new()));
                    }
                    while let Some(line) = received.line(&nonce) {
                        match line {
                            Line::Ready { version } => {
                                let first = Bytes::from(std::mem::take(&mut received.pending));
                                debug!(host = self.host, version, "the helper is ready");
                                let (pipe, watch) = Pipe::new(first, received.errors, read, write);
                                return Ok(Launched { pipe, watch, version });
                            }
                            Line::None { machine } => return Err(self.no_helper(machine)),
                            // The launch script requests only one upload, so a further request
                            // comes from something else.
                            Line::Need { .. } if delivered == Delivered::Upload => {
                                return Err(self.refused(
                                    Refusal::RepeatedUploadRequest,
                                    received.excerpt(self),
                                ));
                            }
                            Line::Need { machine } => {
                                let (architecture, helper) = self.helper(machine)?;
                                if delivered == Delivered::Offer {
                                    relay.report_failed_fetch();
                                    warn!(
                                        host = self.host,
                                        "fetching the helper from another host failed"
                                    );
                                } else if let Some(offer) = relay.find_offer(architecture).await {
                                    delivered = Delivered::Offer;
                                    let line = Bytes::from(offer.line(helper.size_bytes()));
                                    let sent = write.data_bytes(line).await;
                                    sent.map_err(|_| self.connection_lost("sending the helper"))?;
                                    deadline = Instant::now() + FETCH_LIMIT + self.limit;
                                    continue;
                                }
                                delivered = Delivered::Upload;
                                self.send(helper, &mut read, &write, &mut received).await?;
                                deadline = Instant::now() + self.limit;
                            }
                        }
                    }
                    // Waiting for the exit status would take 10 s more.
                    if disables_login(&received.all, self.user) {
                        return Err(self.refused(Refusal::LoginDisabled, received.excerpt(self)));
                    }
                    if received.banner_bytes + received.pending.len() > MAX_BANNER_BYTES {
                        return Err(self.refused(Refusal::TooMuchOutput, received.excerpt(self)));
                    }
                }
                Some(ChannelMsg::ExtendedData { data, .. }) => {
                    received.receive_stderr(&data);
                    self.answer_prompt(&write, &mut received).await?;
                }
                Some(ChannelMsg::ExitStatus { exit_status }) => end = Some(End::Exit(exit_status)),
                Some(ChannelMsg::ExitSignal { .. }) => end = Some(End::Signal),
                Some(ChannelMsg::Close) | None => break,
                Some(_) => {}
            }
        }
        match end {
            Some(end) => {
                Err(self.refused(received.classify(end, self.user), received.excerpt(self)))
            }
            None if session.handle.is_closed() => Err(self.connection_lost("starting the helper")),
            None => {
                Err(self.refused(received.classify(End::Closed, self.user), received.excerpt(self)))
            }
        }
    }

    /// The command line. `env` sets the language in every kind of login shell.
    fn command(&self, nonce: &str, prompt: &str) -> String {
        let sudo = match (self.user, self.sudo_password) {
            ("root", _) => String::new(),
            (_, None) => "sudo -n -- ".to_owned(),
            // -k: with cached credentials, sudo would leave the password on stdin for the next
            // reader. --stdin: `env` of uutils 0.0.30 takes -S for its own option, even after the
            // command.
            (_, Some(_)) => format!("sudo --stdin -k -p {prompt} -- "),
        };
        let mut command = format!(
            "env LC_ALL=C {sudo}sh -c '{SCRIPT}' etcd-node {nonce} {} {}",
            self.cache,
            match self.trust {
                Trust::Name => "name",
                Trust::Hash => "hash",
            },
        );
        for architecture in Architecture::ALL {
            command.push(' ');
            command.push_str(self.helpers.get(architecture).map_or("-", |helper| helper.sha256()));
        }
        command
    }

    /// Answers sudo's password prompt. A second prompt means that the password was wrong.
    async fn answer_prompt(
        &self,
        write: &ChannelWriteHalf<Msg>,
        received: &mut Received,
    ) -> Result<(), Error> {
        let Some(password) = self.sudo_password else {
            return Ok(());
        };
        match received.all.matches(&received.prompt).count() {
            0 => Ok(()),
            1 if received.gave_password => Ok(()),
            1 => {
                received.gave_password = true;
                let line = Bytes::from(format!("{}\n", password.expose()));
                write
                    .data_bytes(line)
                    .await
                    .map_err(|_| self.connection_lost("sending the sudo password"))
            }
            _ => Err(self.refused(Refusal::SudoPasswordWrong, received.excerpt(self))),
        }
    }

    /// The helper for the output of `uname -m`.
    fn helper(&self, machine: String) -> Result<(Architecture, &Helper), Error> {
        Architecture::from_machine(&machine)
            .and_then(|architecture| Some((architecture, self.helpers.get(architecture)?)))
            .ok_or_else(|| self.no_helper(machine))
    }

    /// Uploads the helper: a line with its size, then its bytes.
    async fn send(
        &self,
        helper: &Helper,
        read: &mut ChannelReadHalf,
        write: &ChannelWriteHalf<Msg>,
        received: &mut Received,
    ) -> Result<(), Error> {
        let gzip = helper.gzip();
        info!("sending the helper to {}", self.host);
        let mut pieces = vec![Bytes::from(format!("{}\n", gzip.len()))];
        pieces.extend(
            (0..gzip.len())
                .step_by(PIECE_BYTES)
                .map(|start| gzip.slice(start..gzip.len().min(start + PIECE_BYTES))),
        );
        for piece in pieces {
            let deadline = Instant::now() + self.limit;
            let sending = write.data_bytes(piece);
            tokio::pin!(sending);
            // Keep reading during the upload, to notice an error such as a full disk and the exit
            // that follows. Otherwise a window that never reopens would block the upload until the
            // timeout.
            loop {
                tokio::select! {
                    sent = &mut sending => {
                        sent.map_err(|_| self.connection_lost("sending the helper"))?;
                        break;
                    }
                    message = timeout_at(deadline, read.wait()) => {
                        let Ok(message) = message else { return Err(self.timeout_error(received)) };
                        let end = match message {
                            Some(ChannelMsg::ExtendedData { data, .. }) => {
                                received.receive_stderr(&data);
                                continue;
                            }
                            Some(ChannelMsg::ExitStatus { exit_status }) => End::Exit(exit_status),
                            Some(ChannelMsg::ExitSignal { .. }) => End::Signal,
                            Some(ChannelMsg::Close) => End::Closed,
                            None => return Err(self.connection_lost("sending the helper")),
                            Some(_) => continue,
                        };
                        received.drain_errors(read, deadline).await;
                        return Err(
                            self.refused(received.classify(end, self.user), received.excerpt(self))
                        );
                    }
                }
            }
        }
        Ok(())
    }

    fn timeout_error(&self, received: &Received) -> Error {
        // sudo may be waiting at a custom prompt.
        let classified =
            Refusal::classify(&received.all, End::Closed, self.user, received.gave_password);
        let refusal =
            if classified == Refusal::Unknown { Refusal::NotReadyInTime } else { classified };
        self.refused(refusal, received.excerpt(self))
    }

    fn refused(&self, refusal: Refusal, output: String) -> Error {
        Error::Start { host: self.host.to_owned(), user: self.user.to_owned(), refusal, output }
    }

    fn no_helper(&self, machine: String) -> Error {
        let available = Architecture::ALL
            .into_iter()
            .filter(|architecture| self.helpers.get(*architecture).is_some())
            .collect();
        Error::NoHelper { host: self.host.to_owned(), machine, available }
    }

    fn connection_lost(&self, doing: &'static str) -> Error {
        Error::ConnectionLost { host: self.host.to_owned(), doing }
    }
}

impl Received {
    /// Whether the forced command of the read-only login has run in place of the launch script.
    fn has_report(&self) -> bool {
        String::from_utf8_lossy(&self.pending).contains(formats::report::PREFIX)
    }

    /// The next protocol line. Other lines are part of the banner.
    fn line(&mut self, nonce: &str) -> Option<Line> {
        while let Some(at) = self.pending.iter().position(|byte| *byte == b'\n') {
            let rest = self.pending.split_off(at + 1);
            let bytes = std::mem::replace(&mut self.pending, rest);
            let text = String::from_utf8_lossy(&bytes);
            if let Some(line) = parse(text.trim_end(), nonce) {
                return Some(line);
            }
            self.banner_bytes += bytes.len();
            self.output.push(&bytes);
            self.remember(&text);
        }
        None
    }

    fn receive_stderr(&mut self, data: &[u8]) {
        self.errors.push(data);
        self.remember(&String::from_utf8_lossy(data));
    }

    fn remember(&mut self, text: &str) {
        if self.all.len() + text.len() <= MAX_BANNER_BYTES {
            self.all.push_str(text);
        }
    }

    /// Output on the other stream may arrive after the exit status.
    async fn drain_errors(&mut self, read: &mut ChannelReadHalf, deadline: Instant) {
        while let Ok(Some(message)) = timeout_at(deadline, read.wait()).await {
            match message {
                ChannelMsg::ExtendedData { data, .. } => self.receive_stderr(&data),
                ChannelMsg::Close => return,
                _ => {}
            }
        }
    }

    fn classify(&self, end: End, user: &str) -> Refusal {
        let pending = String::from_utf8_lossy(&self.pending);
        Refusal::classify(&format!("{}\n{pending}", self.all), end, user, self.gave_password)
    }

    /// The sanitized tail of both streams.
    fn excerpt(&self, launch: &Launch<'_>) -> String {
        let secret = launch.sudo_password.map_or("", Secret::expose);
        let pending = String::from_utf8_lossy(&self.pending);
        let all = [&self.output.text(), &*pending, &self.errors.text()].join("\n");
        text::redacted_excerpt(&all.replace(&self.prompt, ""), &[secret])
    }
}

pub(crate) fn parse(line: &str, nonce: &str) -> Option<Line> {
    // A banner without a trailing newline may precede it.
    let at = line.find("ETCD-NODE-")?;
    let mut words = line[at..].split(' ');
    let kind = words.next()?;
    let received_nonce = words.next()?;
    let value = words.next()?;
    if received_nonce != nonce || words.next().is_some() {
        return None;
    }
    let value = text::sanitize(value);
    match kind {
        "ETCD-NODE-READY" => Some(Line::Ready { version: value }),
        "ETCD-NODE-NEED" => Some(Line::Need { machine: value }),
        "ETCD-NODE-NONE" => Some(Line::None { machine: value }),
        _ => None,
    }
}

/// 128 random bits in hex, which no banner contains by chance.
fn nonce() -> String {
    let mut bytes = [0; 16];
    rand::fill(&mut bytes).expect("the system provides random numbers");
    hex::encode(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_login_shell_passes_the_script_through() {
        assert!(!SCRIPT.contains(['\'', '!', '\\', '\n']), "{SCRIPT}");
    }

    #[test]
    fn ignores_lines_without_the_nonce() {
        let ready = Line::Ready { version: "0.1.0".into() };
        assert_eq!(parse("ETCD-NODE-READY abc 0.1.0", "abc"), Some(ready));
        let need = Line::Need { machine: "x86_64".into() };
        assert_eq!(parse("no line end hereETCD-NODE-NEED abc x86_64", "abc"), Some(need));
        assert_eq!(parse("ETCD-NODE-READY other 0.1.0", "abc"), None);
        assert_eq!(parse("ETCD-NODE-READY abc", "abc"), None);
        assert_eq!(parse("welcome", "abc"), None);
    }
}
