//! The exporter against collectors on the loopback interface.

mod collector;
mod export;
mod reload;
