//! A web server with the release archives, which the hosts of a lab can reach.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::thread;

use crate::containers::bridge::Family;
use crate::containers::lab::Lab;

/// Serves `archives` on the lab's bridge until the process exits, and returns the URL.
pub fn serve(lab: &Lab, archives: &Path) -> io::Result<String> {
    let network = lab.network().ok_or(io::ErrorKind::AddrNotAvailable)?;
    let listener = TcpListener::bind((network.gateway(Family::V4), 0))?;
    let url = format!("http://{}", listener.local_addr()?);
    let archives = archives.to_owned();
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let archives = archives.clone();
            thread::spawn(move || respond(&stream, &archives));
        }
    });
    Ok(url)
}

fn respond(mut stream: &TcpStream, archives: &Path) -> io::Result<()> {
    let lines = BufReader::new(stream).lines().map_while(Result::ok);
    let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
    let mut request = head.first().into_iter().flat_map(|line| line.split(' '));
    let (method, path) = (request.next(), request.next().unwrap_or_default());
    let file = Some(archives.join(path.trim_start_matches('/')))
        .filter(|file| !path.contains("..") && file.is_file());
    let (status, length) = match &file {
        Some(file) => ("200 OK", file.metadata()?.len()),
        None => ("404 Not Found", 0),
    };
    write!(stream, "HTTP/1.1 {status}\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n")?;
    if let Some(file) = file.filter(|_| method == Some("GET")) {
        io::copy(&mut File::open(file)?, &mut stream)?;
    }
    Ok(())
}
