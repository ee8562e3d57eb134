//! Image files on the machine that runs the provider.

use planning::fact::Fact;

use super::{Finding, describe_other_build, diagnostic};
use crate::{
    config::{Common, CopyConfig},
    desired::{Desired, Source},
    observed::{Observed, ObservedLocalFile},
    recorded::RecordedLocal,
    step::Step,
};

/// Compares `local_file` with the configured image.
pub(super) fn local_file(desired: &Desired, observed: &Observed) -> Option<Finding> {
    let path = desired.local_file.as_ref()?;
    let recorded = observed.recorded.local(path);
    let current = recorded.filter(|local| local.content == desired.content());
    let may_replace = desired.overwrite || recorded.is_some_and(|local| local.is_owned);
    match (observed.local.get(path), current) {
        // Without an observation, trust the record.
        (None, Some(_)) => None,
        (None | Some(Fact::Known(None)), None) => Some(write(path)),
        (Some(Fact::Known(None)), Some(_)) => Some(missing(desired, path)),
        (Some(Fact::Unknown(reason)), Some(_)) => Some(warning(
            "The local file cannot be checked",
            format!("{path} is not accessible on this machine: {reason}."),
        )),
        (Some(Fact::Unknown(reason)), None) => Some(Finding::error(
            Common::LOCAL_FILE,
            "The local file cannot be written",
            format!("{path} is not accessible: {reason}. Fix the path or its permissions."),
        )),
        (Some(Fact::Known(Some(actual))), _) if actual.is_directory => Some(Finding::error(
            Common::LOCAL_FILE,
            "The local file is a directory",
            format!("{path} is a directory. Set local_file to the path of the file itself."),
        )),
        (Some(Fact::Known(Some(actual))), Some(current)) => {
            let drift = drift(desired, observed, current, actual)?;
            let finding =
                if may_replace { write(path) } else { unmanaged(desired, observed, path, actual) };
            Some(finding.with_drift(drift))
        }
        (Some(Fact::Known(Some(_))), None) if may_replace => Some(write(path)),
        (Some(Fact::Known(Some(actual))), None) => Some(unmanaged(desired, observed, path, actual)),
    }
}

fn write(path: &str) -> Finding {
    Finding::step(Step::WriteLocal { path: path.to_owned() })
}

fn warning(summary: &str, detail: String) -> Finding {
    Finding {
        warning: Some(diagnostic(false, Common::LOCAL_FILE, summary, detail)),
        ..Finding::default()
    }
}

/// Handles a recorded file that this machine does not have. Several machines may share the state,
/// but not the file, so treating it as drift would make every CI runner plan a download or a build.
/// It counts as drift only if the file is the only destination and needs no build.
fn missing(desired: &Desired, path: &str) -> Finding {
    let is_only_destination = desired.targets.is_empty() && desired.artifact.is_none();
    if is_only_destination && !matches!(desired.source, Source::Imager(_)) {
        return write(path).with_drift(format!("{path} is missing"));
    }
    warning(
        "The local file is not on this machine",
        format!(
            "{path} was deleted, or written on another machine. It is not written again while the \
             image is unchanged. To write it here, change local_file, or remove it, apply, and \
             set it again."
        ),
    )
}

/// How a recorded file differs from the image, if it does.
fn drift(
    desired: &Desired,
    observed: &Observed,
    recorded: &RecordedLocal,
    actual: &ObservedLocalFile,
) -> Option<String> {
    let RecordedLocal { path, bytes, .. } = recorded;
    if actual.size_bytes != bytes.size_bytes {
        let found = actual.size_bytes;
        let expected = bytes.size_bytes;
        return Some(format!("{path} has {found} bytes instead of {expected}"));
    }
    if !actual.matches(bytes) {
        return Some(format!("{path} has different content"));
    }
    let image = observed.bytes(desired)?;
    (image.sha256 != bytes.sha256).then(|| describe_other_build(path, bytes, Some(&image)))
}

/// A file that this resource did not write is adopted if it is the image, and is never replaced or
/// removed.
fn unmanaged(
    desired: &Desired,
    observed: &Observed,
    path: &str,
    actual: &ObservedLocalFile,
) -> Finding {
    let adopt = Finding::step(Step::AdoptLocal { path: path.to_owned() });
    let advice = "Move it, choose another path, or set overwrite = true.";
    match observed.bytes(desired) {
        Some(image) if actual.matches(&image) => adopt,
        // A new build never has the bytes of an existing file.
        None if !matches!(desired.source, Source::Imager(_)) => Finding {
            steps: adopt.steps,
            ..warning(
                "The local file already exists",
                format!(
                    "The checksum of the image is known only after it is downloaded. The apply \
                     adopts {path} if it is the image, and fails otherwise. If it is another \
                     file: {advice}"
                ),
            )
        },
        _ => Finding::error(
            Common::LOCAL_FILE,
            "File name already in use",
            format!("{path} is not this image, and this resource did not write it. {advice}"),
        ),
    }
}

/// Warns if a copy needs its source's local file and this machine does not have it. This is not an
/// error, because the same apply may write the file first.
pub(super) fn missing_source(
    desired: &Desired,
    observed: &Observed,
    found: &[Finding],
) -> Option<Finding> {
    let path = desired.only_source_path()?;
    let mut steps = found.iter().flat_map(|finding| &finding.steps);
    let is_needed = steps.any(|step| matches!(step, Step::FetchImage { .. }));
    let is_built = observed.bytes(desired).is_some();
    let is_missing = !matches!(observed.local.get(path)?, Fact::Known(Some(_)));
    let detail = format!(
        "The image is available only as {path}, which cannot be read on this machine. The apply \
         fails unless the source writes it first. Apply on the machine that has the file, or set \
         artifact_repository on the source."
    );
    (is_needed && is_built && is_missing).then(|| Finding {
        warning: Some(diagnostic(
            false,
            CopyConfig::SOURCE,
            "The source image is not on this machine",
            detail,
        )),
        ..Finding::default()
    })
}
