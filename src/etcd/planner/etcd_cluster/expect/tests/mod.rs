mod defragmentation;
mod joins;
