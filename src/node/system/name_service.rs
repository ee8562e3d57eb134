//! Looks up users and groups that are not in /etc, but in a directory service, systemd or the
//! system image.
//!
//! A static binary cannot load NSS modules, so this runs `getent`, or `id` if that is not
//! installed.

use std::{collections::BTreeMap, path::PathBuf, time::Duration};

use parking_lot::Mutex;

use super::command;
use crate::files::root::Root;

/// A directory service may be remote.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Successful lookups by command, table and key, because every file of a member needs its user.
/// Failed lookups are not cached, since an operator may add the account.
static CACHE: Mutex<BTreeMap<(PathBuf, String, String), Vec<String>>> = Mutex::new(BTreeMap::new());

/// Looks up a name or number in `table` (`passwd` or `group`), and returns the fields as in the
/// file of that name. Must be called from a blocking thread.
pub(crate) fn entry(root: &Root, table: &str, key: &str) -> Option<Vec<String>> {
    // The command would parse this as an option.
    if key.is_empty() || key.starts_with('-') {
        return None;
    }
    let installed = |name: &str| {
        let mut places = command::PATH.split(':');
        places.find_map(|directory| {
            let path = root.at(&format!("{directory}/{name}"));
            path.exists().then_some(path)
        })
    };
    let getent = installed("getent");
    let has_getent = getent.is_some();
    let program = getent.or_else(|| installed("id"))?;
    let cache = || CACHE.lock();
    let cache_key = (program, table.to_owned(), key.to_owned());
    if let Some(fields) = cache().get(&cache_key) {
        return Some(fields.clone());
    }
    let path = cache_key.0.to_str()?;
    let fields = if has_getent {
        let line = first_line(path, &[table, key])?;
        line.split(':').map(str::to_owned).collect()
    } else {
        by_id(path, table, key)?
    };
    cache().insert(cache_key, fields.clone());
    Some(fields)
}

/// `id` reports only users' groups, so a group is found only if a user with the same name has it.
fn by_id(id: &str, table: &str, key: &str) -> Option<Vec<String>> {
    let query = |option| first_line(id, &[option, key]);
    let (name, number) = match table {
        "passwd" => (query("-un")?, query("-u")?),
        _ => (query("-gn").filter(|name| name == key)?, query("-g")?),
    };
    let mut fields = vec![name, String::new(), number];
    if table == "passwd" {
        fields.extend([query("-g")?, String::new(), String::new()]);
    }
    Some(fields)
}

fn first_line(path: &str, arguments: &[&str]) -> Option<String> {
    let text = command::run_with(path, arguments, &[], TIMEOUT).ok()?;
    let line = text.lines().next()?.trim();
    (!line.is_empty()).then(|| line.to_owned())
}

#[cfg(test)]
mod tests {
    use crate::{
        system::{account, command::on_a_thread},
        test_host::TestHost,
    };

    /// A host where `name` is a script.
    fn host_with(name: &str, script: &str) -> TestHost {
        let host = TestHost::new();
        host.program(&format!("/usr/bin/{name}"), script);
        host
    }

    fn ids(host: &TestHost) -> Option<(u32, u32, String)> {
        let root = host.root().clone();
        on_a_thread(move || {
            let ids = account::ids(&root, "etcd", "etcd").ok()?;
            Some((ids.uid, ids.gid, account::user_name(&root, ids.uid)))
        })
    }

    #[test]
    fn finds_users_of_a_directory_service() {
        let getent = "case \"$*\" in\n\"passwd etcd\" | \"passwd 7001\") echo \
                      etcd:*:7001:7002:etcd:/home/etcd:/bin/false;;\n\"group etcd\") echo \
                      etcd:*:7002:;;\n*) exit 2;;\nesac";
        let id = "case \"$*\" in\n\"-u etcd\") echo 7001;; \"-g etcd\") echo 7002;;\n\"-gn etcd\" \
                  | \"-un etcd\" | \"-un 7001\") echo etcd;;\n\"-u 7001\") echo 7001;; \"-g \
                  7001\") echo 7002;;\n*) exit 1;;\nesac";
        let found = Some((7001, 7002, "etcd".to_owned()));
        assert_eq!(ids(&host_with("getent", getent)), found);
        assert_eq!(ids(&host_with("id", id)), found, "a host without getent");
        assert_eq!(ids(&host_with("getent", "exit 2")), None);
        assert_eq!(ids(&TestHost::new()), None);
    }

    #[test]
    fn local_tables_take_precedence() {
        let host = host_with("getent", "echo \"$2:*:1:1::/:/bin/false\"");
        host.write("/etc/passwd", "etcd:x:998:997::/var/lib/etcd:/bin/false\n");
        host.write("/etc/group", "etcd:x:997:\n");
        assert_eq!(ids(&host), Some((998, 997, "etcd".to_owned())));
    }
}
