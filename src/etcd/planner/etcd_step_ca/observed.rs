//! The observed state of a CA.

pub use formats::pki::ca::Manifest;

pub use crate::observation::observed::Observed;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_step_ca::fixture::{config, host, lost, observation_of, read};

    #[test]
    fn private_state_round_trips() {
        for observed in [observation_of(host(&read(&config()))), lost()] {
            let bytes = observed.store();
            assert_eq!(bytes, observed.store());
            assert_eq!(Observed::load(&bytes), Ok(Some(observed)));
        }
        assert_eq!(Observed::load(b"nothing"), Ok(None));
    }

    #[test]
    fn a_manifest_of_a_newer_format_is_not_read() {
        let owner = host(&read(&config())).owner.expect("an owner");
        assert!(Manifest::parse(&owner.manifest).is_some());
        let newer = owner.manifest.replace("\"format\":1", "\"format\":2");
        assert_eq!(Manifest::parse(&newer), None);
    }
}
