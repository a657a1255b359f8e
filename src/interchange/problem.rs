//! The problems that make a file unreadable, and their remedies.

use std::fmt;

/// An option that may make the file readable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Remedy {
    /// Set [`Options::encoding`](crate::Options::encoding) to this label or a similar one.
    Encoding(&'static str),
    /// Set [`Options::unit`](crate::Options::unit) to that of the asset.
    MajorUnits,
}

/// One problem in a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// The line, counted from 1.
    pub line: usize,
    /// Human-readable description of the problem and its remedy.
    pub detail: String,
    /// The option that may solve the problem.
    pub remedy: Option<Remedy>,
}

impl Problem {
    /// Creates a problem that no option can solve.
    pub fn new(line: usize, detail: impl Into<String>) -> Problem {
        Problem {
            line,
            detail: detail.into(),
            remedy: None,
        }
    }

    /// Adds the option that may solve the problem.
    pub(super) fn or_else(self, remedy: impl Into<Option<Remedy>>) -> Problem {
        let remedy = remedy.into();
        Problem { remedy, ..self }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: {}", self.line, self.detail)
    }
}

/// The problems that make a file unreadable.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Unreadable {
    /// The first problems that the reader found, at most 20.
    pub problems: Vec<Problem>,
    /// Total number of problems.
    pub count: usize,
}

impl Unreadable {
    /// Adds a problem.
    pub fn add(&mut self, problem: Problem) {
        self.count += 1;
        if self.problems.len() < LISTED_MAX {
            self.problems.push(problem);
        }
    }

    /// Adds the problem of `line`, if it has one. Otherwise, returns its value.
    pub fn note<T>(&mut self, line: usize, result: Result<T, String>) -> Option<T> {
        result.map_err(|why| self.add(Problem::new(line, why))).ok()
    }

    /// Returns `value` if there was no problem, and the problems as an error otherwise.
    ///
    /// # Errors
    /// If there was a problem.
    pub fn unless<T>(self, value: T) -> Result<T, Unreadable> {
        match self.count {
            0 => Ok(value),
            _ => Err(self),
        }
    }
}

impl From<Problem> for Unreadable {
    fn from(problem: Problem) -> Unreadable {
        Unreadable {
            problems: vec![problem],
            count: 1,
        }
    }
}

impl fmt::Display for Unreadable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lines = self.problems.iter().map(Problem::to_string);
        f.write_str(&lines.collect::<Vec<_>>().join("\n"))
    }
}

/// Maximum number of problems that [`Unreadable`] lists. A longer list would not help to correct the file.
pub(super) const LISTED_MAX: usize = 20;
