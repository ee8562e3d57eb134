//! Without a postcondition, an incomplete creation exits with code 0 (ADR 5).

use std::fs;

use crate::{links::pages, root};

#[test]
fn every_cluster_in_the_readme_and_the_guides_checks_its_status() {
    let mut checked = 0;
    for page in ["README.md", "docs/guides"].iter().flat_map(|path| pages(&root().join(path))) {
        let text = fs::read_to_string(&page).expect("a page");
        let rests = text.split("resource \"etcd_cluster\"").skip(1);
        let blocks = rests.filter_map(|rest| rest.split("\n}").next());
        // A block without nodes shows a change to an existing cluster.
        for block in blocks.filter(|block| block.contains("nodes")) {
            assert!(
                block.contains(r#"!startswith(self.status, "incomplete")"#),
                "{}: {block}",
                page.display()
            );
            checked += 1;
        }
    }
    assert!(checked > 0);
}
