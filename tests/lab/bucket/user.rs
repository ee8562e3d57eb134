//! Users of a `MinIO` server that have an IAM policy.

use std::fs;

use super::server::in_directory;
use super::{Bucket, Client, Error, KEY, SECRET};
use crate::command;
use crate::home::Home;
use crate::peers::program;

/// The admin API takes a new user only in an encrypted request, which curl cannot send.
const MINIO_CLIENT: &str = "minio-client=2025.08.13.08.35.41";
const USER_SECRET: &str = "secret-of-a-user";

impl Bucket {
    /// Adds a user with only this JSON policy, and returns a client with its access key. Only for
    /// `MinIO`, which requires a name of at least three characters.
    pub fn add_user(&self, name: &'static str, policy: &str) -> Result<Client, Error> {
        fs::write(self.directory.path().join("policy.json"), policy)?;
        self.admin(&["user", "add", "lab", name, USER_SECRET])?;
        self.admin(&["policy", "create", "lab", name, "policy.json"])?;
        self.admin(&["policy", "attach", "lab", name, "--user", name])?;
        Ok(Client { endpoint: self.endpoint(), access_key: (name, USER_SECRET) })
    }

    /// Revokes the access key of a user from [`Self::add_user`].
    pub fn remove_user(&self, user: &Client) -> Result<(), Error> {
        self.admin(&["user", "remove", "lab", user.access_key.0])
    }

    fn admin(&self, arguments: &[&str]) -> Result<(), Error> {
        let installed = program::from_conda_forge(&Home::open()?, MINIO_CLIENT, &["mc"])?;
        let binary = installed.ok_or(Error::Unavailable { package: MINIO_CLIENT })?.join("mc");
        let directory = self.directory.path();
        let alias = format!("{}://{KEY}:{SECRET}@{}", self.scheme, self.address);
        let mut mc = in_directory(&binary, directory);
        mc.env("MC_HOST_lab", alias).env("MC_CONFIG_DIR", directory.join("mc"));
        command::output(mc.arg("admin").args(arguments))?;
        Ok(())
    }
}
