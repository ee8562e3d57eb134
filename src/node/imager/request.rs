//! Validates a build request, so that no value can be interpreted as an option, another path or an
//! extra mount.

use std::{collections::BTreeSet, path::PathBuf, time::Duration};

use crate::{
    failure::Failed,
    files::root::Root,
    proto::{BuildImageRequest, failure::Kind},
};

/// Covers the pull and the build. A cold build takes minutes.
const DEFAULT_TIMEOUT: Duration = Duration::from_hours(1);

/// A directory in the OCI image layout that the builder may read.
#[derive(Debug)]
pub(super) struct Layout {
    pub(super) name: String,
    pub(super) path: PathBuf,
}

/// A validated build request.
#[derive(Debug)]
pub(super) struct BuildSpec {
    pub(super) engine: String,
    pub(super) image: String,
    pub(super) arguments: Vec<String>,
    pub(super) input: Vec<u8>,
    pub(super) output: String,
    pub(super) layouts: Vec<Layout>,
    pub(super) privileged: bool,
    pub(super) limit: Duration,
}

impl BuildSpec {
    pub(super) fn new(root: &Root, request: BuildImageRequest) -> Result<Self, Failed> {
        check_image(&request.image)?;
        check_output(&request.output)?;
        if let Some(bad) = request.arguments.iter().find(|word| word.contains('\0')) {
            return Err(Failed::invalid(bad.replace('\0', ""), "an argument contains a NUL byte"));
        }
        let mut names = BTreeSet::new();
        let layouts = request
            .layouts
            .iter()
            .map(|layout| {
                if !names.insert(&layout.name) {
                    let message = format!("two layouts are named {}", layout.name);
                    return Err(Failed::invalid(&layout.name, message));
                }
                check_layout(root, &layout.name, &layout.path)
            })
            .collect::<Result<_, Failed>>()?;
        let limit = match request.timeout_ms {
            0 => DEFAULT_TIMEOUT,
            limit => Duration::from_millis(limit.into()),
        };
        Ok(Self {
            engine: request.engine,
            image: request.image,
            arguments: request.arguments,
            input: request.standard_input,
            output: request.output,
            layouts,
            privileged: request.privileged,
            limit,
        })
    }
}

fn check_image(image: &str) -> Result<(), Failed> {
    let plain =
        |character: char| character.is_ascii_alphanumeric() || "./:@_-[]".contains(character);
    let good = image.starts_with(|first: char| first.is_ascii_alphanumeric() || first == '[')
        && image.len() <= 512
        && image.chars().all(plain);
    if good {
        Ok(())
    } else {
        Err(Failed::invalid(image, format!("{image:?} is not a valid image reference")))
    }
}

fn check_output(output: &str) -> Result<(), Failed> {
    let plain = |character: char| character.is_ascii_alphanumeric() || "._-".contains(character);
    let good = output.starts_with(|first: char| first.is_ascii_alphanumeric())
        && output.len() <= 255
        && output.chars().all(plain);
    if good {
        Ok(())
    } else {
        Err(Failed::invalid(output, format!("{output:?} is not a valid output file name")))
    }
}

fn check_layout(root: &Root, name: &str, path: &str) -> Result<Layout, Failed> {
    let plain = |character: char| matches!(character, 'a'..='z' | '0'..='9' | '-');
    if name.is_empty() || name.len() > 40 || !name.chars().all(plain) {
        return Err(Failed::invalid(
            name,
            format!("{name:?} is not a valid layout name: use [a-z0-9-]{{1,40}}"),
        ));
    }
    let place = root.checked_path(path)?;
    // Engines split `-v` at colons, and Podman also splits its options at commas.
    if path.contains([':', ',']) {
        return Err(Failed::invalid(
            path,
            format!("{path} cannot be mounted because it contains a colon or a comma"),
        ));
    }
    if !place.join("oci-layout").is_file() {
        return Err(Failed::new(
            Kind::NotFound,
            path,
            format!("{path} is not an OCI image layout: the oci-layout file is missing"),
        )
        .hint("Copy the image there, for example with `skopeo copy … oci:DIRECTORY:TAG`."));
    }
    Ok(Layout { name: name.to_owned(), path: place })
}

#[cfg(test)]
mod tests {
    use property::assert_error;

    use super::*;
    use crate::{proto::OciLayout, test_host::TestHost};

    fn good() -> BuildImageRequest {
        BuildImageRequest {
            image: "ghcr.io/siderolabs/imager:v1.11.5".to_owned(),
            output: "nocloud-amd64.iso".to_owned(),
            ..BuildImageRequest::default()
        }
    }

    #[test]
    fn rejects_values_that_could_inject_options_or_paths() {
        let host = TestHost::new();
        host.write("/srv/layout/oci-layout", "{}");
        host.write("/srv/a:b/oci-layout", "{}");
        host.write("/srv/empty/file", "");
        let layout =
            |name: &str, path: &str| OciLayout { name: name.to_owned(), path: path.to_owned() };
        let changed = |change: &dyn Fn(&mut BuildImageRequest)| {
            let mut request = good();
            change(&mut request);
            BuildSpec::new(host.root(), request)
        };
        let spec = changed(&|request| request.layouts = vec![layout("base", "/srv/layout")]);
        assert_eq!(spec.expect("a good one").layouts[0].name, "base");
        for image in ["", "--privileged", "a b", "a;b"] {
            let spec = changed(&|request| request.image = image.to_owned());
            assert_error(spec, "not a valid image reference");
        }
        for output in ["", ".hidden", "../x", "a/b"] {
            let spec = changed(&|request| request.output = output.to_owned());
            assert_error(spec, "not a valid output file name");
        }
        for (name, path, kind) in [
            ("", "/srv/layout", Kind::InvalidRequest),
            ("../x", "/srv/layout", Kind::InvalidRequest),
            ("base", "srv/layout", Kind::InvalidRequest),
            ("base", "/srv/../srv/layout", Kind::InvalidRequest),
            ("base", "/srv/a:b", Kind::InvalidRequest),
            ("base", "/srv/empty", Kind::NotFound),
            ("base", "/srv/nothing", Kind::NotFound),
        ] {
            let spec = changed(&|request| request.layouts = vec![layout(name, path)]);
            assert_eq!(spec.expect_err(path).0.kind(), kind, "{name} {path}");
        }
        let twice = layout("base", "/srv/layout");
        let spec = changed(&|request| request.layouts = vec![twice.clone(), twice.clone()]);
        assert_error(spec, "two layouts");
        assert_error(changed(&|request| request.arguments = vec!["a\0b".to_owned()]), "NUL");
    }
}
