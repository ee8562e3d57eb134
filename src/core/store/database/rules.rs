//! The users and roles in a database (`server/storage/schema/auth.go`).

use std::{collections::BTreeMap, io};

use formats::backup::access::Rules;

use super::{
    bolt::{Appender, Database},
    mvcc::ALARMS,
};

const BUCKETS: [&str; 3] = ["auth", "authRoles", "authUsers"];

impl Database {
    /// Reads the users and roles.
    pub fn rules(&self) -> io::Result<Rules> {
        let settings = self.read(b"auth")?;
        let mut buckets = BTreeMap::new();
        for name in BUCKETS {
            let content = self.read(name.as_bytes())?.into_iter();
            buckets.insert(
                name.to_owned(),
                content.map(|(key, value)| (hex::encode(key), hex::encode(value))).collect(),
            );
        }
        let revision =
            settings.get(b"authRevision".as_slice()).and_then(|bytes| bytes.first_chunk());
        Ok(Rules {
            is_enabled: settings.get(b"authEnabled".as_slice()).is_some_and(|flag| *flag == [1]),
            revision: revision.map_or(0, |bytes| u64::from_be_bytes(*bytes)),
            buckets,
            is_saved: false,
        })
    }

    /// Clears the alarms of a snapshot, which concern the members that it was taken from and would
    /// block all writes. With `disables_auth`, also disables authentication. A snapshot that needs
    /// neither keeps its bytes.
    pub fn prepare_for_manual_use(mut self, disables_auth: bool) -> io::Result<()> {
        let mut changed = Vec::new();
        if !self.read(ALARMS)?.is_empty() {
            changed.push((ALARMS, Appender::empty()));
        }
        if disables_auth && self.rules()?.is_enabled {
            let mut settings = self.read(b"auth")?;
            settings.insert(b"authEnabled".to_vec(), vec![0]);
            changed.push((b"auth".as_slice(), Appender::of(&mut self, settings)?));
        }
        if changed.is_empty() { Ok(()) } else { self.commit(changed)?.append_checksum().map(drop) }
    }

    /// The buckets that hold `rules`, for [`Self::commit`].
    pub(super) fn write_rules(
        &mut self,
        rules: &Rules,
    ) -> io::Result<Vec<(&'static [u8], Appender)>> {
        let mut changed = Vec::new();
        for name in BUCKETS {
            let content = rules.buckets.get(name).ok_or(io::ErrorKind::InvalidInput)?.iter();
            let content: Result<_, hex::FromHexError> =
                content.map(|(key, value)| Ok((hex::decode(key)?, hex::decode(value)?))).collect();
            changed
                .push((name.as_bytes(), Appender::of(self, content.map_err(io::Error::other)?)?));
        }
        Ok(changed)
    }
}
