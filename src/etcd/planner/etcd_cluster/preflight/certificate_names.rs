//! Checks the names of the members against the name constraints of their CA.

use formats::pki::role::Role;
use model::Diagnostics;

use crate::{
    etcd_cluster::{change::Desired, render::certificate::subject, spec::config::Config},
    pki::certificate::Certificate,
};

pub(super) fn check(desired: &Desired, authorities: &[Certificate], diagnostics: &mut Diagnostics) {
    for authority in authorities {
        let subjects = desired
            .nodes
            .keys()
            .flat_map(|key| Role::ALL.map(|role| subject(desired, key, role, &[])));
        let names: Vec<String> = subjects
            .flat_map(|subject| [subject.dns_names, subject.ip_addresses].concat())
            .collect();
        authority.check_names(Config::ISSUER, &names, diagnostics);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{etcd_cluster::fixture::desired, pki::name_constraints::Subtree};

    #[test]
    fn a_domain_satisfies_a_company_that_permits_only_its_own_names() {
        let mut company = [Certificate::default()];
        company[0].name_constraints.permitted = vec![
            Subtree::Dns("corp.example".to_owned()),
            Subtree::Ip(vec![10, 0, 0, 0, 255, 0, 0, 0]),
        ];
        let mut diagnostics = Diagnostics::default();
        check(
            &desired(3).with(|next| next.certificate_domain = Some("corp.example".to_owned())),
            &company,
            &mut diagnostics,
        );
        assert_eq!(diagnostics.0, []);
        check(&desired(3), &company, &mut diagnostics);
        assert!(diagnostics.0[0].detail().contains("127.0.0.1, ::1, etcd-k8s-1,"));
    }
}
