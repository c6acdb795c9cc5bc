//! Tests of the simulated world, most of them on one process, [`toy`]. They are one program, so that the simulation of that process is compiled once.

mod toy;

mod bites;
mod campaign;
mod chance;
mod crowds;
mod determinism;
mod diagram;
mod faults;
mod hubs;
mod linearizability;
mod orders;
mod page;
mod parts;
mod random;
mod repair;
mod scenario;
mod snapshot;
mod swarm;
mod traces;
mod under_way;
mod world;
