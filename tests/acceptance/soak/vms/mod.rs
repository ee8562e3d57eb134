//! Scenarios on virtual machines, for what containers cannot show.

mod arm64;
mod client;
mod clocks;
mod cloud_image;
mod fapolicyd;
mod power_cuts;
mod scene;
mod selinux;
