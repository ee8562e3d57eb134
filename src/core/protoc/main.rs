//! Compiles `.proto` files to a descriptor set, with the arguments that prost-build passes to
//! `protoc`.
//!
//! The build script of etcd-client runs the binary that `PROTOC` names. With this one, users need
//! no system package for it, which they could not install without root.

use std::{env, error::Error, fs};

fn main() -> Result<(), Box<dyn Error>> {
    let mut includes = Vec::new();
    let mut files = Vec::new();
    let mut output = None;
    let mut has_imports = false;
    let mut has_source_info = false;
    let mut arguments = env::args_os().skip(1);
    while let Some(argument) = arguments.next() {
        match argument.to_str() {
            Some("--include_imports") => has_imports = true,
            Some("--include_source_info") => has_source_info = true,
            Some("-I") => includes.push(arguments.next().ok_or("-I needs a directory")?),
            Some("-o") => output = arguments.next(),
            Some(flag) if flag.starts_with('-') => {
                return Err(format!("unsupported option {flag}").into());
            }
            _ => files.push(argument),
        }
    }
    let descriptors = protox::Compiler::new(includes)?
        .include_imports(has_imports)
        .include_source_info(has_source_info)
        .open_files(files)?
        .encode_file_descriptor_set();
    Ok(fs::write(output.ok_or("-o needs a file")?, descriptors)?)
}
