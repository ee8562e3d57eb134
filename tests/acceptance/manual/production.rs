//! The guide that leads from the first cluster to `examples/production`.

mod soak {
    use std::fs;

    use cloud::Cloud;
    use lab::{
        Family, HostSpec, Release,
        bucket::{self, Bucket},
        repository,
    };
    use tests::{Outcome, Site, newcomer::Newcomer, page::code};

    use crate::{
        backups::{Age, found},
        manual::installation::{add_backups_and_a_client, get_started},
    };

    const GUIDE: &str = "docs/guides/go-to-production.md";

    #[test]
    fn the_first_cluster_becomes_the_production_example_and_keeps_its_data() -> Outcome {
        let site = Site::new("to-production", vec![HostSpec::new(Release::Bookworm); 4])?;
        let gateway = site.lab.network().ok_or("a network")?.gateway(Family::V4);
        let (bucket, monitor) = (Bucket::start_at(gateway)?, Cloud::start_at(gateway));
        monitor.put("success", Vec::new());
        let user = Newcomer::new(&site)?;
        let write = |name: &str, text: &str| fs::write(user.home().join(name), user.read(text));
        let main = get_started(&user, |text| text)?;
        let main = add_backups_and_a_client(&site, &user, &bucket, &main)?;

        for host in site.hosts() {
            host.root_text(&["mkdir", "/srv/etcd"])?;
        }
        let disk = code(GUIDE, "## 1.", "terraform")?.concat();
        write("main.tf", &main.replace("\n  version ", &format!("\n{disk}  version ")))?;
        user.follow("tofu apply && ssh-keyscan 10.0.1.21 >> .ssh/known_hosts")?.expect_ok();

        for file in ["main.tf", "provider.tf", "variables.tf"] {
            let example = repository::root().join("examples/production");
            fs::copy(example.join(file), user.home().join(file))?;
        }
        let (age, files) = (Age::new(user.home())?, code(GUIDE, "## 3.", "hcl")?);
        let identity = fs::read_to_string(user.home().join("identity.txt"))?;
        let other = tempfile::tempdir()?;
        let values = files[0]
            .replacen("age1…", &Age::new(other.path())?.recipient, 2)
            .replace("age1…", &age.recipient)
            .replace("acme-etcd", bucket.name())
            .replace("eu-central-1", &format!("us-east-1\", endpoint = \"{}", bucket.endpoint()));
        let secrets = files[1]
            .replace("AGE-SECRET-KEY-…", identity.lines().last().ok_or("a private key")?)
            .replace("https://…", &format!("{}/ping/success", monitor.endpoint()));
        write("terraform.tfvars", &values.replace('…', bucket::KEY))?;
        write("etcd-secrets.tfvars", &secrets.replace('…', bucket::SECRET))?;
        let commands = code(GUIDE, "## 4.", "shell")?.concat();
        user.follow(&format!("PATH=$PATH:~/.local/bin\n{commands}tofu plan -detailed-exitcode"))?
            .expect_ok();

        let [member, client] = [&site.hosts()[0], &site.hosts()[3]];
        let etcdctl = member.root_directory().join("opt/etcd/3.7.5/etcdctl");
        fs::copy(etcdctl, client.root_directory().join("usr/local/bin/etcdctl"))?;
        let connect = code("docs/guides/getting-started.md", "## 7.", "shell")?;
        let get = |key: &str| {
            let command = connect[0]
                .replace("/opt/bin/", "")
                .replace("put /app/color green", &format!("get {key}"));
            client.root_text(&["sh", "-ec", &user.read(&command)])
        };
        assert_eq!(get("/app/color")?, "/app/color\ngreen");
        assert!(get("/other").is_err_and(|error| error.to_string().contains("permission denied")));
        for folder in ["k8s", "ca-main"] {
            assert!(!found(&bucket.path(folder), ".db.age").is_empty(), "{folder}");
        }
        site.down()
    }
}
