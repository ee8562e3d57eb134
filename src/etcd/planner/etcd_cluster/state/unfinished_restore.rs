//! The restore that an apply has started, and that the next one must complete.

use formats::etcd::quorum::Quorum;

use crate::etcd_cluster::{spec::restore::Restored, state::cluster::ClusterState};

impl ClusterState<'_> {
    /// The mark of an unfinished restore of an existing cluster.
    pub(crate) fn unfinished_restore(&self) -> Option<Restored> {
        let marks = self.restore_marks();
        marks.iter().find(|mark| !mark.is_done && !self.is_obsolete(&marks, mark)).cloned()
    }

    /// `mark` is one of the `marks` on all hosts.
    fn is_obsolete(&self, marks: &[Restored], mark: &Restored) -> bool {
        if mark.is_forced_cluster() {
            // A member whose data was never replaced remains an ordinary member while others serve.
            return self.members().is_some_and(|members| members.len() > 1);
        }
        // A restore changes no data until a majority has its mark. A mark that the majority lacks
        // was superseded while this host was unreachable, or its restore never started.
        let others = marks.iter().filter(|other| other.is_done && other.trigger != mark.trigger);
        Quorum::of(self.desired.nodes.len()).is_met_by(others.count())
    }
}
