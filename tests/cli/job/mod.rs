//! `veritar job`, which prints definitions that run an audit on a cluster.

mod definitions;
mod swarm;
