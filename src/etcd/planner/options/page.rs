//! Renders the documentation page of the option table.

use std::fmt::Write as _;

use super::{EtcdOption, OPTIONS, Source};

const HEAD: &str = r#"---
page_title: "etcd options"
subcategory: "Reference"
description: |-
  Every etcd option, with its valid values, its default and its name in each etcd version.
---

<!-- Generated from the table of options: change src/etcd/planner/options.rs, not this page. -->

# etcd options

Some options are attributes of [`etcd_cluster`](../resources/cluster.md). Set the others as strings in `extra_options`:

```terraform
extra_options = {
  max-request-bytes = "3145728"
  feature-gates     = "StopGRPCServiceOnDefrag=true"
}
```

You can use any current or former name of an option, with or without the `experimental-` prefix. The provider writes the
name that each member's version expects. Changing an option triggers a rolling restart, which the plan shows.

## Configurable options

| Option | Valid values | Default | In 3.5 | In 3.6 | In 3.7 | Description |
|---|---|---|---|---|---|---|
"#;

/// The Markdown page that lists all options.
pub fn page() -> String {
    let mut text = HEAD.to_owned();
    let (managed, configurable): (Vec<&EtcdOption>, Vec<&EtcdOption>) =
        OPTIONS.iter().partition(|option| option.source == Source::Provider);
    for option in configurable {
        let initial = super::initial(option.name).map(|ms| ms.to_string());
        let default = initial.as_deref().or(option.default).map_or_else(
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
        "\n## Options that the provider manages\n\nThese cannot be set in `extra_options`.\n\n| \
         Option | Reason |\n|---|---|\n",
    );
    for option in managed {
        let _ = writeln!(text, "| `{}` | {} |", option.name, option.about);
    }
    text
}
