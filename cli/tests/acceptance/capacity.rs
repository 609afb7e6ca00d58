//! Networks under load, and the limits that share out their capacity.

mod backpressure;
mod bench;
mod budget;
mod fairness;
mod overload;
