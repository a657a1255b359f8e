//! The released paths below `quorate::mutants`.

pub use quorate_machine::mutants::{
    CRASH_POINTS, CRASH_VARIABLE, Mutant, NONE, Strike, VARIABLE, VERSION, choose, choose_crash,
    on, strikes,
};
