//! Parses step-ca's responses to signing and renewal requests.

use serde::Deserialize;

/// The response to /1.0/sign and /1.0/renew (`api/api.go`).
#[derive(Deserialize)]
pub(crate) struct Signed {
    crt: String,
    ca: String,
    #[serde(default, rename = "certChain")]
    chain: Vec<String>,
}

impl Signed {
    /// The leaf followed by the intermediates, in TLS order.
    pub(crate) fn chain_pem(&self) -> String {
        let parts = if self.chain.is_empty() {
            vec![&self.crt, &self.ca]
        } else {
            self.chain.iter().collect()
        };
        parts.into_iter().flat_map(|part| [part.trim_end(), "\n"]).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn joins_the_whole_chain() {
        let signed = Signed { crt: "leaf\n".into(), ca: "ca".into(), chain: Vec::new() };
        assert_eq!(signed.chain_pem(), "leaf\nca\n");
        let chain = vec!["leaf".into(), "one\n".into(), "two".into()];
        assert_eq!(Signed { chain, ..signed }.chain_pem(), "leaf\none\ntwo\n");
    }
}
