//! Runs the imager in a container on a build host and downloads its output.

use std::{collections::BTreeMap, io, path::Path, sync::Arc, time::Duration};

use formats::name::NodeKey;
use host::{
    proto::{
        BuildImageEvent, BuildImageRequest, OciLayout, ProbeEngineRequest,
        build_image_event::{Event, Phase},
    },
    rpc,
};
use model::Diagnostics;
use planning::config::node::NodeConfig;
use runtime::{diagnostics::HostError, executor::Retry, hosts::Hosts, progress::Progress};
use sha2::{Digest, Sha256};
use talos_planner::{BuilderConfig, Config, ImagerInputs, ImagerOutput};
use tokio::{fs::File, io::AsyncWriteExt};
use tonic::{Response, Status};

use super::{
    cache::{self, Fetched, IMAGE_LIMIT_BYTES},
    error::ArtifactError,
};
use crate::context::Context;

/// Images that the controller has pulled for a build.
pub(super) struct Layouts {
    /// The name of each layout, and the reference of its image.
    pub(super) images: Vec<(String, String)>,
    /// A tar file with a directory for each name.
    pub(super) archive: File,
}

/// A host with a container engine.
pub(super) struct Builder {
    hosts: Hosts<Context>,
    key: NodeKey,
    engine: String,
}

impl Builder {
    /// Fails with diagnostics at `builder.host` if the block's connection settings are invalid.
    pub(super) fn new(context: &Arc<Context>, config: &BuilderConfig) -> Result<Self, Diagnostics> {
        let name = "builder";
        let node = NodeConfig {
            host: config.host.or_default(),
            port: config.port.cloned(),
            user: config.user.cloned(),
            ssh_profile: config.ssh_profile.cloned(),
            host_key: config.host_key.cloned(),
            ..NodeConfig::default()
        };
        let nodes = BTreeMap::from([(name.to_owned(), node)]);
        let hosts = Hosts::known(context, &nodes).map_err(|found| {
            let mut diagnostics = Diagnostics::new();
            for diagnostic in found.iter() {
                let host = Config::BUILDER.member(BuilderConfig::HOST);
                diagnostics.push(diagnostic.clone().at(host));
            }
            diagnostics
        })?;
        Ok(Self {
            hosts,
            key: NodeKey::parse(name).expect("it is a node key"),
            engine: config.engine.or_default(),
        })
    }

    /// Sends the layouts for the next build, and returns the inputs that refer to them.
    pub(super) async fn stage(
        &self,
        inputs: &ImagerInputs,
        layouts: Option<Layouts>,
    ) -> Result<ImagerInputs, HostError> {
        let Some(Layouts { images, archive }) = layouts else { return Ok(inputs.clone()) };
        let archive = Progress::bytes("sending the images to the build host").reader(archive, None);
        let staged = self.hosts.node(&self.key).await?.stage_layouts(archive).await;
        let directory = staged.map_err(|source| HostError::Call {
            key: self.key.clone(),
            source: Box::new(source),
        })?;
        Ok(images.iter().fold(inputs.clone(), |inputs, (name, image)| {
            inputs.with_layout(image, &format!("{directory}/{name}"))
        }))
    }

    /// Builds `output` and writes it to `to`, leaving nothing on the host. Also returns whether the
    /// file is compressed with zstd.
    pub(super) async fn build(
        &self,
        inputs: &ImagerInputs,
        output: ImagerOutput,
        platform: &str,
        limit: Duration,
        to: &Path,
    ) -> Result<(Fetched, bool), ArtifactError> {
        let run = inputs.run(output, platform);
        let layouts = run
            .layouts
            .into_iter()
            .map(|layout| OciLayout { name: layout.name, path: layout.path });
        let request = BuildImageRequest {
            engine: self.engine.clone(),
            image: inputs.imager.clone(),
            arguments: run.arguments,
            standard_input: run.input.into_bytes(),
            output: inputs.output_name(output, platform),
            layouts: layouts.collect(),
            privileged: inputs.needs_privileges(output),
            timeout_ms: u32::try_from(limit.as_millis()).unwrap_or(u32::MAX).max(1),
        };
        let is_compressed =
            Path::new(&request.output).extension().is_some_and(|extension| extension == "zst");
        let failed = |source| cache::Error::File { path: to.to_owned(), source };
        let file = File::create(to).await.map_err(failed)?;
        let built = self.hosts.call(&self.key, "BuildImage", |mut client| async move {
            let what = request.output.clone();
            let mut events = client.build_image(request).await?.into_inner();
            let mut image = ImageWriter::new(file, &what);
            while let Some(BuildImageEvent { event: Some(event) }) = events.message().await? {
                match event {
                    Event::Phase(phase) => {
                        let phase = match Phase::try_from(phase).unwrap_or_default() {
                            Phase::Pulling => "pulling the imager",
                            Phase::Building => "running the imager",
                        };
                        tracing::info!("building {what}: {phase}");
                    }
                    Event::Percent(percent) => tracing::info!("building {what}: {percent}%"),
                    Event::Line(line) => tracing::debug!(what, line, "imager output"),
                    Event::SizeBytes(size_bytes) => {
                        if image.expected_bytes > 0 || size_bytes > IMAGE_LIMIT_BYTES {
                            return Err(Status::internal(
                                "the build host reported more than one image, or one larger than \
                                 16 GiB",
                            ));
                        }
                        image.expected_bytes = size_bytes;
                    }
                    Event::Chunk(chunk) => {
                        if let Err(error) = image.write(&chunk).await {
                            return Ok(Response::new(Err(error)));
                        }
                    }
                }
                if image.size_bytes > image.expected_bytes {
                    break;
                }
            }
            if image.size_bytes != image.expected_bytes {
                return Err(Status::internal(
                    "the number of bytes received differs from the size that the build host \
                     reported",
                ));
            }
            Ok(Response::new(image.end().await))
        });
        Ok((built.await?.map_err(failed)?, is_compressed))
    }

    /// Checks that the host can run a build, without changing it.
    pub(super) async fn probe(&self) -> Result<(), ArtifactError> {
        let request = ProbeEngineRequest { engine: self.engine.clone() };
        let probe = self.hosts.call(&self.key, "ProbeEngine", rpc!(probe_engine, request));
        probe.await?;
        Ok(())
    }

    /// Whether to retry. An unreachable host is retried for a limited time.
    pub(super) fn retry(&self, error: &HostError) -> Retry {
        self.hosts.retry(error)
    }

    /// The configured host name or address.
    pub(super) fn host(&self) -> &str {
        &self.hosts.target(&self.key).host
    }
}

/// Writes a streamed image to a file and hashes it.
struct ImageWriter {
    file: File,
    digest: Sha256,
    size_bytes: u64,
    expected_bytes: u64,
    progress: Progress,
}

impl ImageWriter {
    fn new(file: File, what: &str) -> Self {
        Self {
            file,
            digest: Sha256::new(),
            size_bytes: 0,
            expected_bytes: 0,
            progress: Progress::bytes(format!("fetching {what} from the build host")),
        }
    }

    async fn write(&mut self, chunk: &[u8]) -> io::Result<()> {
        self.digest.update(chunk);
        self.size_bytes += chunk.len() as u64;
        self.progress.at(self.size_bytes, Some(self.expected_bytes));
        self.file.write_all(chunk).await
    }

    async fn end(mut self) -> io::Result<Fetched> {
        self.file.flush().await?;
        Ok(Fetched { size_bytes: self.size_bytes, sha256: hex::encode(self.digest.finalize()) })
    }
}
