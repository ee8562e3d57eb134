//! Random users, roles and permissions, and requests that show whether etcd enforces exactly those.

use std::{
    collections::{BTreeMap, BTreeSet},
    error::Error,
};

use serde_json::{Value, json};
use tests::{
    Outcome,
    cluster::{Member, until},
    random::Random,
};

const USERS: [&str; 3] = ["api", "batch", "dashboard"];
const ROLES: [&str; 3] = ["first", "second", "third"];
const ACCESS: [&str; 3] = ["read", "write", "readwrite"];
/// The keys that requests use. The last one is the end of a range, so no permission covers it.
const KEYS: [&str; 5] = ["/app/a", "/app/inner/a", "/flag", "/n", "/p"];

/// What a permission can select.
struct Scope {
    attributes: &'static [(&'static str, &'static str)],
    /// Those of [`KEYS`] that it covers.
    keys: &'static [&'static str],
}

const SCOPES: [Scope; 4] = [
    Scope { attributes: &[("prefix", "/app/")], keys: &["/app/a", "/app/inner/a"] },
    Scope { attributes: &[("prefix", "/app/inner/")], keys: &["/app/inner/a"] },
    Scope { attributes: &[("key", "/flag")], keys: &["/flag"] },
    Scope { attributes: &[("key", "/m"), ("range_end", "/p")], keys: &["/n"] },
];

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Rbac {
    is_enabled: bool,
    /// Each role's access by index in [`SCOPES`].
    roles: BTreeMap<&'static str, BTreeMap<usize, &'static str>>,
    /// Each user's roles.
    users: BTreeMap<&'static str, BTreeSet<&'static str>>,
    pub(super) password_version: usize,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Response {
    Allowed,
    Denied,
    LoginFailed,
}

impl Rbac {
    pub(super) fn new() -> Self {
        Self {
            is_enabled: true,
            roles: BTreeMap::from([(ROLES[0], BTreeMap::from([(0, "readwrite"), (2, "read")]))]),
            users: BTreeMap::from([(USERS[0], BTreeSet::from([ROLES[0]]))]),
            password_version: 1,
        }
    }

    /// Other users and roles, of which at least one user has some access.
    pub(super) fn edited(&self, random: &mut Random, may_disable: bool) -> Self {
        loop {
            let mut next = self.clone();
            next.is_enabled = !(may_disable && random.once_in(5));
            next.password_version += usize::from(random.once_in(3));
            for role in ROLES {
                if random.once_in(4) {
                    next.roles.remove(role);
                } else {
                    let (scope, access) = (random.below(SCOPES.len()), random.pick(&ACCESS));
                    let permissions = next.roles.entry(role).or_default();
                    permissions.retain(|_, _| !random.once_in(3));
                    permissions.insert(scope, access);
                }
            }
            for user in USERS {
                if random.once_in(4) {
                    next.users.remove(user);
                } else {
                    let roles = next.roles.keys().copied();
                    let held = roles.filter(|_| random.once_in(2)).collect();
                    next.users.insert(user, held);
                }
            }
            let grants_access = next.users.values().any(|roles| !roles.is_empty());
            if grants_access && next.roles != self.roles && next.users != self.users {
                return next;
            }
        }
    }

    /// The `etcd_rbac` resource, in Terraform's JSON.
    pub(super) fn render(&self) -> Value {
        let mut resource = json!({
            "cluster": "${etcd_cluster.demo.cluster}",
            "enabled": self.is_enabled,
            "timeouts": { "create": "5m", "update": "5m" },
        });
        for (role, permissions) in &self.roles {
            let blocks = permissions.iter().map(|(scope, access)| {
                let attributes = SCOPES[*scope].attributes.iter().copied();
                attributes.chain([("access", *access)]).collect::<Value>()
            });
            resource["role"][*role]["permission"] = Value::Array(blocks.collect());
        }
        for (user, roles) in &self.users {
            resource["user"][*user] = json!({
                "roles": roles,
                "password": password(user, self.password_version),
                "password_version": self.password_version.to_string(),
            });
        }
        resource
    }

    /// Compares every member's lists with the configuration, and then sends each user's requests to
    /// the members in turn. Returns a summary.
    pub(super) fn check(&self, members: &[Member<'_>]) -> Result<String, Box<dyn Error>> {
        for member in members {
            expect_listed(member, "user", self.users.keys().copied().collect())?;
            expect_listed(member, "role", self.roles.keys().copied().collect())?;
        }
        let requests = self.requests();
        for ((words, expected), member) in requests.iter().zip(members.iter().cycle()) {
            let response = send(member, words)?;
            if response != *expected {
                let key = member.key;
                return Err(format!(
                    "`etcdctl {words}` on node {key}: {response:?} instead of {expected:?}, with \
                     {self:?}"
                )
                .into());
            }
        }
        let is_allowed = |request: &&(String, Response)| request.1 == Response::Allowed;
        let allowed = requests.iter().filter(is_allowed).count();
        let denied = requests.len() - allowed;
        Ok(format!("requests allowed: {allowed}, denied: {denied}"))
    }

    /// Arguments of etcdctl, and the response that each must get.
    fn requests(&self) -> Vec<(String, Response)> {
        // Without authentication, etcd allows everything.
        let enforced = |response| {
            if self.is_enabled { response } else { Response::Allowed }
        };
        let mut requests = Vec::new();
        for user in USERS {
            let login = |version| format!("--user={user}:{}", password(user, version));
            let (current, previous) =
                (login(self.password_version), login(self.password_version - 1));
            let fails =
                |login: &str| (format!("{login} get /flag"), enforced(Response::LoginFailed));
            requests.push(fails(&previous));
            let Some(roles) = self.users.get(user) else {
                requests.push(fails(&current));
                continue;
            };
            for key in KEYS {
                for (access, words) in [
                    ("read", format!("{current} get {key}")),
                    ("write", format!("{current} put {key} {user}")),
                ] {
                    let mut held = roles.iter().flat_map(|role| &self.roles[role]);
                    let is_granted = held.any(|(scope, granted)| {
                        SCOPES[*scope].keys.contains(&key) && granted.contains(access)
                    });
                    let response = if is_granted { Response::Allowed } else { Response::Denied };
                    requests.push((words, enforced(response)));
                }
            }
        }
        requests
    }
}

fn password(user: &str, version: usize) -> String {
    format!("{user}-password-{version}")
}

/// `kind` is `user` or `role`. The provider manages `root` itself.
fn expect_listed(member: &Member<'_>, kind: &str, expected: Vec<&str>) -> Outcome {
    let list = member.etcdctl(&[kind, "list"])?;
    let mut listed: Vec<&str> = list.lines().filter(|name| *name != "root").collect();
    listed.sort_unstable();
    if listed.iter().copied().ne(expected) {
        return Err(format!("node {} has other {kind}s: {listed:?}", member.key).into());
    }
    Ok(())
}

/// A login takes precedence over the member's certificate. Repeats a request that fails for any
/// other reason, such as an election.
fn send(member: &Member<'_>, words: &str) -> Result<Response, Box<dyn Error>> {
    let arguments: Vec<&str> = words.split(' ').collect();
    let mut response = Err(String::new());
    let waited = until("etcd decides on a request", || {
        response = match member.etcdctl(&arguments).map_err(|error| error.to_string()) {
            Ok(_) => Ok(Response::Allowed),
            Err(error) if error.contains("permission denied") => Ok(Response::Denied),
            Err(error) if error.contains("authentication failed") => Ok(Response::LoginFailed),
            Err(error) => Err(error),
        };
        response.is_ok()
    });
    response.map_err(|error| format!("{waited:?}: {error}").into())
}
