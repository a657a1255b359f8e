//! Reads settings from a file, then from the environment, and then from flags. Later sources override earlier ones. All
//! problems are reported together, each with its source.

use std::fmt;
use std::path::Path;

use strsim::levenshtein;
use toml::de::{DeTable, DeValue};

use super::cgroup::CgroupLimit;
use super::election_times::ElectionTimes;
use super::memory::Part;
use super::settings::{ENV_PREFIX, Place, SETTINGS, find, spelling};
use super::{Config, LogFormat};

/// The source of a setting's value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Origin {
    /// The setting is not set, so its value is the default.
    Default,
    /// A line in a file. The fields are the path of the file and the line number.
    File(String, usize),
    /// An environment variable.
    Env(&'static str),
    /// A flag.
    Flag(&'static str),
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Origin::Default => f.write_str("default"),
            Origin::File(path, line) => write!(f, "{path}:{line}"),
            Origin::Env(name) => f.write_str(name),
            Origin::Flag(name) => write!(f, "--{name}"),
        }
    }
}

/// Environment variable with the path of the settings file. The flag `--config` sets the same path.
pub const FILE_ENV: &str = "QUORATE_CONFIG";

/// An unknown environment variable counts as a misspelt setting if its name differs from that of a setting by at most
/// this number of letters, or a third of the letters in a short name.
const TYPO_MAX: usize = 2;

/// A value that a setting has because of another setting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Derivation {
    pub(crate) place: Place,
    value: String,
    /// The cause, as a clause.
    pub(crate) reason: String,
    /// Whether this replaces a value of the user.
    overrides: bool,
}

impl fmt::Display for Derivation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Derivation { value, reason, .. } = self;
        let name = SETTINGS[self.place].name;
        let given = if self.overrides {
            "set, but"
        } else {
            "not set, and"
        };
        write!(f, "{name} is {given} is {value} because {reason}")
    }
}

/// The settings that were read so far. Required settings may still be missing.
#[derive(Debug)]
pub struct Given {
    config: Config,
    origins: Vec<Origin>,
    problems: Vec<String>,
    cgroup: Option<CgroupLimit>,
}

impl Default for Given {
    fn default() -> Given {
        Given {
            config: Config::unset(),
            origins: vec![Origin::Default; SETTINGS.len()],
            problems: Vec::new(),
            cgroup: None,
        }
    }
}

impl Given {
    /// Reads the settings in the file at `path`.
    pub fn file(&mut self, path: &Path) {
        let name = path.display().to_string();
        let bytes = match std::fs::read(path) {
            Ok(bytes) => bytes,
            Err(error) => return self.problems.push(format!("{name}: {error}")),
        };
        match quorate_interchange::decode(&bytes, None) {
            Ok(text) => self.text(&name, &text),
            Err(why) => self
                .problems
                .push(format!("{name}:{}: {}", why.line, why.detail)),
        }
    }

    /// Reads the settings in `text`, the content of the file at `path`.
    pub fn text(&mut self, path: &str, text: &str) {
        let line = |at: usize| text.bytes().take(at).filter(|b| *b == b'\n').count() + 1;
        let table = match DeTable::parse(text) {
            Ok(table) => table.into_inner(),
            Err(error) => {
                let at = error.span().map_or(1, |span| line(span.start));
                let is_odd_space = |c: char| c.is_whitespace() && !c.is_ascii();
                let what = match text.lines().nth(at - 1) {
                    Some(line) if line.contains(is_odd_space) => {
                        "a space is not an ordinary one, as in text from a web page. Type it again"
                    }
                    _ => error.message(),
                };
                self.problems.push(format!("{path}:{at}: {what}"));
                return;
            }
        };
        let mut pairs: Vec<_> = table.iter().collect();
        pairs.sort_by_key(|(name, _)| name.span().start);
        for (name, value) in pairs {
            let at = line(name.span().start);
            let (name, value) = (name.get_ref().as_ref(), value.get_ref());
            let Some(place) = find(name) else {
                let what = unknown(name, SETTINGS.iter().map(|setting| setting.name));
                self.problems.push(format!("{path}:{at}: {what}"));
                continue;
            };
            let origin = Origin::File(path.to_owned(), at);
            match value {
                DeValue::Float(_)
                | DeValue::Datetime(_)
                | DeValue::Array(_)
                | DeValue::Table(_) => {
                    let (what, kind) = (value.type_str(), SETTINGS[place].kind.placeholder());
                    let problem = format!("{path}:{at}: {name}: expected {kind}, found {what}");
                    self.problems.push(problem);
                }
                DeValue::String(text) => self.set(place, text, origin),
                DeValue::Integer(number) => self.set(place, &number.to_string(), origin),
                DeValue::Boolean(on) => self.set(place, &on.to_string(), origin),
            }
        }
    }

    /// Reads settings from environment variables. Variables in `others` belong to command-line options and are ignored.
    /// An unknown variable with the prefix [`ENV_PREFIX`] is rejected if its name is close to that of a setting,
    /// because a typing error must not leave a limit unset. Other unknown variables are ignored, because scripts and
    /// Kubernetes also set variables with this prefix.
    pub fn env(&mut self, vars: impl Iterator<Item = (String, String)>, others: &[String]) {
        for (name, value) in vars {
            if !name.starts_with(ENV_PREFIX) || name == FILE_ENV || others.contains(&name) {
                continue;
            }
            match (0..SETTINGS.len()).find(|place| spelling(*place).env == name) {
                Some(place) => self.set(place, &value, Origin::Env(&spelling(place).env)),
                None => {
                    let known = (0..SETTINGS.len()).map(|place| spelling(place).env.as_str());
                    let near = known.filter(|known| {
                        let letters = known.len() - ENV_PREFIX.len();
                        levenshtein(&name, known) <= TYPO_MAX.min(letters / 3)
                    });
                    if let Some(near) = near.min_by_key(|known| levenshtein(&name, known)) {
                        let problem = format!("no setting is called {name}; did you mean {near}?");
                        self.problems.push(problem);
                    }
                }
            }
        }
    }

    /// Applies the flag of the setting `SETTINGS[place]`. `text` is the value of the flag.
    pub fn flag(&mut self, place: Place, text: &str) {
        self.set(place, text, Origin::Flag(&spelling(place).flag));
    }

    /// Notes the memory limit of the process, which bounds `memory_max`.
    pub(crate) fn cgroup(&mut self, limit: Option<CgroupLimit>) {
        self.cgroup = limit;
    }

    fn set(&mut self, place: Place, text: &str, origin: Origin) {
        let setting = &SETTINGS[place];
        match setting.assign(&mut self.config, text) {
            Ok(()) => self.origins[place] = origin,
            Err(why) => {
                let named = match &origin {
                    Origin::File(..) => format!("{origin}: {}", setting.name),
                    _ => origin.to_string(),
                };
                self.problems.push(format!("{named}: {why}"));
            }
        }
    }

    /// Returns the log format according to the sources that were read so far.
    pub fn log_format(&self) -> LogFormat {
        self.config.log_format
    }

    /// Returns the required settings that are missing.
    pub fn missing(&self) -> Vec<Place> {
        (0..SETTINGS.len())
            .filter(|place| self.is_missing(*place))
            .collect()
    }

    fn is_missing(&self, place: Place) -> bool {
        let finds_itself = SETTINGS[place].name == "node_id" && self.config.join.is_some();
        SETTINGS[place].is_required() && self.origins[place] == Origin::Default && !finds_itself
    }

    /// Returns every setting with its value, if it has one, and the source of the value.
    pub fn rows(&self) -> Vec<(Place, Option<String>, &Origin)> {
        let config = self.derived();
        let row = |place: Place| {
            let value = SETTINGS[place].value(&config);
            let is_unset = SETTINGS[place].is_required() && self.origins[place] == Origin::Default;
            (place, value.filter(|_| !is_unset), &self.origins[place])
        };
        (0..SETTINGS.len()).map(row).collect()
    }

    /// Returns the most memory that a node with these settings needs, in bytes.
    pub fn memory_budget_bytes(&self) -> u64 {
        self.derived().memory_budget_bytes()
    }

    /// Checks each value and the combination of all values, and returns the complete settings of this node.
    ///
    /// # Errors
    /// If a setting is missing, wrong or contradicts another one. The message lists all problems, one per line.
    pub fn finish(mut self) -> Result<Config, String> {
        for place in self.missing() {
            let (name, spelling) = (SETTINGS[place].name, spelling(place));
            let (flag, env) = (&spelling.flag, &spelling.env);
            let problem = format!("{name} is not set: set --{flag}, {env}, or {name} in a file");
            self.problems.push(problem);
        }
        let config = self.check()?;
        let checked = config.check_addresses();
        checked.map_err(|error| format!("{error:#}"))?;
        Ok(config)
    }

    /// Checks the settings as [`Given::finish`] does, but allows required settings to be missing.
    ///
    /// # Errors
    /// If a setting is wrong or contradicts another one. The message lists all problems, one per line.
    pub fn check(self) -> Result<Config, String> {
        let (mut config, derivations) = self.derive();
        let mut problems = self.problems;
        if config.node_id == 0 && config.join.is_none() {
            config.node_id = 1;
        }
        if problems.is_empty()
            && let Err(error) = config.check()
        {
            let error = format!("{error:#}");
            // The error can name a value that the user has never written.
            let named = derivations
                .iter()
                .filter(|derived| error.contains(&format!("--{} ", spelling(derived.place).flag)));
            let notes: Vec<String> = named.map(Derivation::to_string).collect();
            problems.push(error);
            problems.extend(notes);
        }
        match problems.is_empty() {
            true => Ok(config),
            false => Err(problems.join("\n")),
        }
    }

    /// Returns the settings that are not set, but differ from their usual values.
    pub(crate) fn derivations(&self) -> Vec<Derivation> {
        self.derive().1
    }

    /// Returns the settings, with the values that follow from other settings.
    pub(crate) fn derived(&self) -> Config {
        self.derive().0
    }

    fn derive(&self) -> (Config, Vec<Derivation>) {
        let place_of = |name| find(name).expect("it is in the table");
        let is_unset = |place: Place| self.origins[place] == Origin::Default;
        let (mut config, mut derivations) = (self.config.clone(), Vec::new());
        let given = |name, time| (!is_unset(place_of(name))).then_some(time);
        let times = ElectionTimes {
            heartbeat: given("heartbeat", config.raft.heartbeat),
            min: given("election_min", config.raft.election_min),
            max: given("election_max", config.raft.election_max),
        };
        for (name, cause) in times.complete(&mut config.raft) {
            let place = place_of(name);
            derivations.push(Derivation {
                place,
                value: SETTINGS[place].value(&config).unwrap_or_default(),
                reason: format!("it must fit {cause}"),
                overrides: false,
            });
        }
        let place = place_of("quorum_loss_probe");
        let probe = config.raft.election_max * 2;
        if is_unset(place) && config.raft.quorum_loss_probe != probe {
            config.raft.quorum_loss_probe = probe;
            derivations.push(Derivation {
                place,
                value: SETTINGS[place].value(&config).unwrap_or_default(),
                reason: "it is twice election_max".to_owned(),
                overrides: false,
            });
        }
        derivations.extend(self.derive_memory(&mut config));
        (config, derivations)
    }

    /// Applies the limit of the cgroup to `config`, and fits the settings that are not set into its limit.
    fn derive_memory(&self, config: &mut Config) -> Vec<Derivation> {
        let place_of = |name| find(name).expect("it is in the table");
        let derivation = |config: &Config, place: Place, reason| Derivation {
            place,
            value: SETTINGS[place].value(config).unwrap_or_default(),
            reason,
            overrides: self.origins[place] != Origin::Default,
        };
        let (limit, mut derivations) = (place_of("memory_max"), Vec::new());
        if let Some(cgroup) = &self.cgroup
            && config.memory_max.is_none_or(|set| cgroup.bytes < set)
        {
            config.memory_max = Some(cgroup.bytes);
            let reason = format!("that is the limit in {}", cgroup.file.display());
            derivations.push(derivation(config, limit, reason));
        }
        let Some(limit) = SETTINGS[limit].value(config) else {
            return derivations;
        };
        let mut unset = Part::ALL.to_vec();
        unset.retain(|part| self.origins[place_of(part.setting())] == Origin::Default);
        config.fit_memory(&unset);
        for part in unset {
            let place = place_of(part.setting());
            if SETTINGS[place].value(config) != SETTINGS[place].default() {
                derivations.push(derivation(config, place, format!("memory_max is {limit}")));
            }
        }
        derivations
    }
}

/// Describes the unknown setting `name`. If the name is close to one of the `known` names, suggests that name.
fn unknown<'a>(name: &str, known: impl Iterator<Item = &'a str>) -> String {
    let nearest = known
        .map(|known| (levenshtein(name, known), known))
        .min()
        .filter(|(distance, _)| *distance <= 1 + name.len() / 3);
    match nearest {
        Some((_, nearest)) => format!("no setting is called {name:?}; did you mean {nearest:?}?"),
        None => format!("no setting is called {name:?}; `quorate config example` lists them"),
    }
}

#[cfg(test)]
mod tests;
