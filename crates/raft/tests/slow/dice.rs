pub use conclave_preload::Dice;
