//! What users read of the table.

use std::fmt::Write as _;

use super::{EtcdOption, Given, OPTIONS};

const HEAD: &str = r#"---
page_title: "Options of etcd"
subcategory: ""
description: |-
  Every option of etcd: how it is set here, what it may be, and what each version calls it.
---

<!-- Generated from the table of options: change src/planner/options.rs, not this page. -->

# Options of etcd

Some options are attributes of [`etcd_cluster`](../resources/cluster.md); the others go into `extra_options`, as texts:

```terraform
extra_options = {
  max-request-bytes = "3145728"
  feature-gates     = "StopGRPCServiceOnDefrag=true"
}
```

Any name works that an option has or had, with or without `experimental-`: the files of the members get the one that their
version knows. A change of an option restarts the members, one at a time; the plan says so.

## Programs that speak HTTP

Patroni and APISIX call etcd by JSON over HTTP. etcd's gateway for that (`enable-grpc-gateway`) is a client of its own
server, and cannot pass the check that keeps clients of other clusters under the same CA out. So it is off, and such
programs cannot use these clusters. Kubernetes, Cilium, Calico, CoreDNS, Vault and whatever else speaks gRPC can.
The exception is a cluster with `take_over`: it does not make that check, and keeps the gateway unless you disable it.

`/metrics` and `/health` are served over HTTP at `metrics_port`.

## Options to choose

| Option | May be | Default | In 3.5 | In 3.6 | In 3.7 | |
|---|---|---|---|---|---|---|
"#;

/// The page of the documentation that lists all options, in markdown.
pub fn page() -> String {
    let mut text = HEAD.to_owned();
    let (own, chosen): (Vec<&EtcdOption>, Vec<&EtcdOption>) = OPTIONS
        .iter()
        .partition(|option| option.given == Given::Provider);
    for option in chosen {
        let default = option.default.map_or_else(
            || "etcd's".to_owned(),
            |default| format!("`{}`", default.trim_matches(['"', '[', ']'])),
        );
        let names = option.names.map(|name| match name {
            None => "no".to_owned(),
            Some(name) if name != option.name => format!("`{name}`"),
            Some(_) if option.is_gate() => "in `feature-gates`".to_owned(),
            Some(_) => "yes".to_owned(),
        });
        let _ = writeln!(
            text,
            "| `{}` | {} | {default} | {} | {} |",
            option.attribute().unwrap_or(option.name),
            option.value.describe(),
            names.join(" | "),
            option.about
        );
    }
    text.push_str(
        "\n## Options that the provider sets or leaves out\n\n| Option | Why |\n|---|---|\n",
    );
    for option in own {
        let _ = writeln!(text, "| `{}` | {} |", option.name, option.about);
    }
    text
}
