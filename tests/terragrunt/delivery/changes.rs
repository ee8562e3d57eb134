//! What `changes.sh` and `nightly.sh` report about units of other providers.

use std::fs;

use tests::Outcome;

use super::{UNIT, add_unit};
use crate::tree::Tree;

#[test]
fn a_destroy_a_warning_and_an_error_are_never_hidden() -> Outcome {
    let mut tree = Tree::new()?;
    tree.unset("PROXMOX_VE_ENDPOINT");
    add_unit(&tree, "text")?;
    let main = tree.live(UNIT).join("main.tf");
    let resource =
        |name: &str, body: &str| format!("resource \"terraform_data\" \"{name}\" {{\n{body}\n}}\n");
    let resources = |value: &str| {
        resource("updated", &format!("input = sensitive(\"{value}\")"))
            + &resource("replaced", &format!("triggers_replace = \"{value}\""))
            + &resource("same", "")
    };
    fs::write(&main, resources("old") + &resource("removed", ""))?;
    tree.terragrunt(UNIT, &["apply", "-auto-approve"])?.expect_ok();
    assert_eq!(tree.shell("plain", "../changes.sh")?.text, "unit: no changes\n");

    let check = "check \"a\" {\nassert {\ncondition = terraform_data.same.id == \"\"\n\
                 error_message = \"Look here.\"\n}\n}\n";
    fs::write(&main, resources("hunter2") + check)?;
    let changes = tree.shell("plain", "../changes.sh")?;
    changes.expect_ok();
    assert_eq!(
        changes.text.lines().collect::<Vec<_>>(),
        [
            "unit:",
            "  DESTROY terraform_data.removed",
            "  REPLACE terraform_data.replaced",
            "    triggers_replace changes",
            "  update terraform_data.updated",
            "    input changes",
            "  Warning: Check block assertion failed",
            "    Look here.",
        ]
    );

    fs::create_dir(tree.live("plain/broken"))?;
    fs::write(tree.live("plain/broken/terragrunt.hcl"), "")?;
    fs::write(tree.live("plain/broken/main.tf"), "output \"a\" { value = var.absent }")?;
    let changes = tree.shell("plain", "../changes.sh")?;
    assert_eq!(changes.code, 1, "{changes}");
    for words in ["FAILED", "on main.tf line 1", "undeclared input", "DESTROY"] {
        changes.expect_output(words);
    }
    fs::write(tree.live("plain/broken/main.tf"), "output \"a\" { value = 1 }")?;
    tree.shell("plain", "../changes.sh")?.expect_output("outputs: a");

    // The name of the Talos rollout, whose steps are shown.
    let rollout = resource("rollout", "input = [sensitive(\"hunter2\")]");
    fs::write(tree.live("plain/broken/main.tf"), rollout)?;
    let changes = tree.shell("plain", "TG_SSH_USER=ada ../changes.sh")?;
    assert!(changes.is_ok() && !changes.text.contains("hunter2"), "{changes}");
    changes.expect_output("overrides settings: TG_SSH_USER");

    let dependency = "dependency \"a\" { config_path = \"../unit\" }\n\
                      inputs = { a = dependency.a.outputs.a }";
    fs::write(tree.live("plain/broken/terragrunt.hcl"), dependency)?;
    tree.shell("plain", "../changes.sh")?.expect_output("detected no outputs");

    fs::write(tree.live("plain/broken/terragrunt.hcl"), "locals {")?;
    let changes = tree.shell("plain", "../changes.sh")?;
    assert_eq!(changes.code, 1, "{changes}");
    changes.expect_output("Unclosed configuration block");
    Ok(())
}

/// No other provider of the lab has `status`, so a wrapper of OpenTofu adds one to the plan.
#[test]
fn the_nightly_check_ignores_the_status_of_another_provider() -> Outcome {
    let tree = Tree::new()?;
    add_unit(&tree, "text")?;
    tree.terragrunt(UNIT, &["apply", "-auto-approve"])?.expect_ok();
    let script = r#"
        cat >~/wrapper <<EOF
#!/bin/sh
[ "\$1" = show ] || exec "$TG_TF_PATH" "\$@"
"$TG_TF_PATH" "\$@" | jq -c '.prior_state.values.root_module.resources[0].values.status = "Active"'
touch ~/wrapped
EOF
        chmod +x ~/wrapper && TG_TF_PATH=~/wrapper ../nightly.sh && test -e ~/wrapped"#;
    tree.shell("plain", script)?.expect_ok();
    Ok(())
}
