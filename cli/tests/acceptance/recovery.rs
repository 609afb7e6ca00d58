//! Recoveries, and their effects on nodes, channels and clients.

mod abandoned;
mod positions;
mod recovery_plans;
mod repair;
