//! What to observe on a CA's host.

use host::proto::{CaQuery, CertificateQuery, FileQuery, ObserveRequest};
use planner::{
    etcd_step_ca as planner_ca,
    etcd_step_ca::{Desired, Import},
    host::disk_space,
    pki::issuer::root_path,
};

use crate::remote::requests::file_queries;

/// Requests every fact that the drift, the plan and the status depend on.
pub(super) fn request(desired: &Desired) -> ObserveRequest {
    let directory = planner_ca::directory(desired.instance.as_ref());
    let units = std::iter::once(planner_ca::unit(desired.instance.as_ref()));
    ObserveRequest {
        files: file_queries(
            planner_ca::layout(desired, planner_ca::LINK, &planner_ca::Versions::default())
                .queries(),
        ),
        certificates: vec![CertificateQuery {
            path: root_path(&desired.name),
            ..CertificateQuery::default()
        }],
        units: units.chain(desired.previous_unit.clone()).collect(),
        cas: vec![CaQuery {
            directory,
            port: desired.port.into(),
            previous_unit: desired.previous_unit.clone().unwrap_or_default(),
            ..CaQuery::default()
        }],
        ports: vec![desired.port.into()],
        owners: vec![planner_ca::owner(&desired.name)],
        space: vec![disk_space::BINARIES.0.to_owned()],
        ..ObserveRequest::default()
    }
}

/// Adds the files that a creation imports.
pub(super) fn add_import(desired: &Desired, request: &mut ObserveRequest) {
    if let Some(Import::Files { certificate, key }) = &desired.origin.import {
        request.files.push(FileQuery { path: certificate.clone(), content: true });
        request.certificates.push(CertificateQuery {
            path: certificate.clone(),
            key_path: key.clone(),
            ..CertificateQuery::default()
        });
    }
}
