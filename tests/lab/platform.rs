//! The operating systems and processor architectures that releases are built for.

use std::fmt;

use clap::ValueEnum;

/// A processor architecture, displayed as Go releases and provider registries name it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Architecture {
    /// `x86_64`.
    Amd64,
    /// `aarch64`.
    Arm64,
}

impl Architecture {
    /// A release has a helper for each of these.
    pub const ALL: [Self; 2] = [Self::Amd64, Self::Arm64];

    /// The architecture of this machine.
    pub const NATIVE: Self = if cfg!(target_arch = "aarch64") { Self::Arm64 } else { Self::Amd64 };

    /// Rust's target for Linux.
    pub(crate) fn target(self) -> &'static str {
        match self {
            Self::Amd64 => "x86_64-unknown-linux-gnu",
            Self::Arm64 => "aarch64-unknown-linux-gnu",
        }
    }

    /// Debian's C compiler for Linux, which is also the linker.
    pub(crate) fn compiler(self) -> &'static str {
        match self {
            Self::Amd64 => "x86_64-linux-gnu-gcc",
            Self::Arm64 => "aarch64-linux-gnu-gcc",
        }
    }
}

impl fmt::Display for Architecture {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Amd64 => "amd64",
            Self::Arm64 => "arm64",
        })
    }
}

/// Where the provider runs, displayed like `linux_amd64`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Platform {
    Darwin(Architecture),
    Linux(Architecture),
}

impl Platform {
    /// A release has a zip for each of these.
    pub(crate) const ALL: [Self; 4] = [
        Self::Darwin(Architecture::Amd64),
        Self::Darwin(Architecture::Arm64),
        Self::Linux(Architecture::Amd64),
        Self::Linux(Architecture::Arm64),
    ];
}

impl fmt::Display for Platform {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Darwin(architecture) => write!(formatter, "darwin_{architecture}"),
            Self::Linux(architecture) => write!(formatter, "linux_{architecture}"),
        }
    }
}
