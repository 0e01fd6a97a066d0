//! The simulation. Clusters of real processes are in `../slow`.

mod simulation;
