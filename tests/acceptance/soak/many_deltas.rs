//! A restore through the deltas of a whole day, from a store so slow that it outlasts any link.

use std::{
    io::{self, Read, Write},
    net::{Shutdown, TcpListener, TcpStream},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

use tests::Outcome;

use crate::backups::point_in_time::Scene;

const DELTAS: usize = 1440;

/// With 16 requests at a time, the deltas take six minutes. A link lasts five.
const DELAY: Duration = Duration::from_secs(4);
const LINK_LIFETIME: Duration = Duration::from_mins(5);

/// Passes a connection on to `store`. It delays and counts the downloads of deltas by links.
fn relay(mut client: &TcpStream, store: &str, downloads: &AtomicUsize) -> io::Result<()> {
    let mut store = &TcpStream::connect(store)?;
    thread::scope(|scope| {
        let (mut from, mut to) = (store, client);
        scope.spawn(move || {
            let copied = io::copy(&mut from, &mut to);
            to.shutdown(Shutdown::Both).and(copied)
        });
        let mut buffer = vec![0; 64 << 10];
        while let Ok(count @ 1..) = client.read(&mut buffer) {
            let request = String::from_utf8_lossy(&buffer[..count]);
            if request.contains(".delta.age?") && request.contains("X-Amz-Signature") {
                downloads.fetch_add(1, Ordering::Relaxed);
                thread::sleep(DELAY);
            }
            if store.write_all(&buffer[..count]).is_err() {
                break;
            }
        }
        store.shutdown(Shutdown::Both)
    })
}

#[test]
fn each_delta_of_a_day_is_downloaded_once_although_links_expire() -> Outcome {
    let scene = Scene::new("day", 1, "# one member")?;
    let (site, member) = (&scene.site, scene.site.member(1));
    site.write("schedule.tf", &scene.schedule("15m", "")?)?;
    site.apply()?.expect_ok();
    let script = format!(
        "systemctl stop 'etcd-*.timer' etcd-delta-demo etcd-backup-demo
        helper=/opt/etcd-node/current/etcd-node
        for number in $(seq {DELTAS}); do
          $helper etcdctl demo -- put key/$number $number; $helper delta demo --now
        done >/dev/null"
    );
    member.host.root_text(&["sh", "-ec", &script])?;

    let gateway = site.lab.network().ok_or("a network")?.gateway(lab::Family::V4);
    let listener = TcpListener::bind((gateway, 0))?;
    let slow = format!("http://{}", listener.local_addr()?);
    let store = scene.bucket.endpoint().replace("http://", "");
    let downloads = Arc::new(AtomicUsize::new(0));
    let counted = downloads.clone();
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let (store, counted) = (store.clone(), counted.clone());
            thread::spawn(move || relay(&client, &store, &counted));
        }
    });
    scene.restore("day", "")?;
    let main = std::fs::read_to_string(site.directory().join("main.tf"))?;
    site.write("main.tf", &main.replace(&scene.bucket.endpoint(), &slow))?;
    let started = Instant::now();
    site.apply()?.expect_ok();
    assert!(started.elapsed() > LINK_LIFETIME, "the store is too fast for this test");
    assert_eq!(downloads.load(Ordering::Relaxed), DELTAS);
    let keys = member.etcdctl(&["get", "key/", "--prefix", "--print-value-only"])?;
    assert_eq!(keys.lines().count(), DELTAS);
    scene.site.down()
}
