//! The moments that the objects of a cluster can restore, as far as their names show.

use std::collections::BTreeMap;

use quorate_machine::BackupKeyId;
use quorate_machine::calendar::rfc3339;

use crate::error::{Error, Result};
use crate::objects::{
    DONE, FORKS, FULL, GAPS, Gap, Head, LOG, PERIODS, Point, SegmentName, sortable,
};
use crate::repository::Repository;

/// The state that a restore must give.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    /// The last state that was uploaded.
    Latest,
    /// The state after the entry with this log index.
    Index(u64),
    /// The state with all entries before this log time, in nanoseconds since 1970.
    Before(u64),
}

/// Consecutive states that can all be restored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Span {
    /// The first state.
    pub from: Point,
    /// The last state.
    pub to: Point,
    /// The full backups among them.
    pub fulls: Vec<Point>,
}

/// A full backup and the log after it.
pub struct Chain {
    pub full: Point,
    /// Each segment continues or overlaps the one before it. The last one has a digest.
    pub segments: Vec<SegmentName>,
    /// The last state that a digest proves.
    pub end: Point,
    /// Log index up to which no entry is missing. It is beyond `end` during a long upload.
    pub reach: u64,
}

/// Why the backups do not cover every moment.
#[derive(Clone, Debug, Default)]
pub struct Survey {
    /// A description of each recorded gap. A gap is no fault of the target.
    pub gaps: Vec<String>,
    /// The objects that must exist, but are missing or unusable.
    pub missing: Vec<Error>,
}

/// Why a [`Chain`] ends before the uploaded log does.
enum Interruption {
    Gap(String),
    Missing(Error),
}

/// A list of the objects of a cluster.
pub struct Catalog {
    cluster: String,
    pub(crate) head: Result<Head>,
    /// The full backups that must have a manifest.
    pub(crate) finished: Vec<Point>,
    pub(crate) fulls: Vec<Point>,
    /// The size of each segment.
    pub(crate) segments: BTreeMap<SegmentName, u64>,
    pub(crate) gaps: Vec<Gap>,
    /// See [`fork`].
    pub(crate) fork: Option<Error>,
}

/// Lists the full backups, the oldest first.
pub fn fulls(repository: &Repository<'_>) -> Result<Vec<Point>> {
    points(repository, FULL)
}

/// Lists the keys that have a folder of period files. Plain text is always among them.
pub fn period_keys(repository: &Repository<'_>) -> Result<Vec<Option<BackupKeyId>>> {
    let folders = repository.target.folders(&repository.cluster)?;
    let id_in =
        |folder: &String| BackupKeyId::parse(folder.strip_prefix(PERIODS)?.strip_prefix('-')?);
    Ok(folders
        .iter()
        .filter_map(id_in)
        .map(Some)
        .chain([None])
        .collect())
}

/// Describes the two histories of the cluster, if a node has recorded that there are two.
pub fn fork(repository: &Repository<'_>) -> Result<Option<Error>> {
    Ok(points(repository, FORKS)?.first().map(|other| {
        Error::NotCovered(format!(
            "cluster {} has two histories, because nodes have run on copies of its disks. The backups \
             have only one, and lack the other one at {other}. Restore with --at-index, and check the \
             result. If the backups have the right history, stop the other nodes, and delete {}",
            repository.cluster,
            repository.name(FORKS)
        ))
    }))
}

fn points(repository: &Repository<'_>, folder: &str) -> Result<Vec<Point>> {
    let names = repository.list(folder)?.into_keys();
    let mut points: Vec<Point> = names.filter_map(|name| Point::parse(&name)).collect();
    points.sort();
    Ok(points)
}

/// Lists the sizes of the segments that end at `index` or later.
pub fn segments(repository: &Repository<'_>, index: u64) -> Result<BTreeMap<SegmentName, u64>> {
    let found = repository
        .target
        .list(&repository.name(LOG), Some(&sortable(index)))?;
    let parsed = |(name, size): (String, u64)| Some((SegmentName::parse(&name)?, size));
    Ok(found.into_iter().filter_map(parsed).collect())
}

/// Returns the `segments` that continue the log from `index` on without a missing entry.
pub fn continuation(segments: &BTreeMap<SegmentName, u64>, index: u64) -> Vec<SegmentName> {
    let (mut reach, mut found) = (index, Vec::new());
    for name in segments.keys() {
        if name.last > index && name.after <= reach {
            reach = name.last;
            found.push(*name);
        }
    }
    found
}

impl Catalog {
    /// Lists the objects in `repository`.
    ///
    /// # Errors
    /// If the target fails.
    pub fn read(repository: &Repository<'_>) -> Result<Catalog> {
        Catalog::read_from(repository, 0)
    }

    /// Does the same as [`Catalog::read`], but leaves out the log before `index`.
    pub(crate) fn read_from(repository: &Repository<'_>, index: u64) -> Result<Catalog> {
        // The head is written last and read first, so the lists have everything that it names.
        let head = match repository.head() {
            Err(error @ Error::Target(_)) => return Err(error),
            head => head,
        };
        Ok(Catalog {
            cluster: repository.cluster.clone(),
            head,
            fork: fork(repository)?,
            finished: points(repository, DONE)?,
            fulls: fulls(repository)?,
            segments: segments(repository, index)?,
            gaps: repository
                .list(GAPS)?
                .keys()
                .filter_map(|name| Gap::parse(name))
                .collect(),
        })
    }

    /// Returns the epoch of the cluster, unless the head is unusable.
    pub fn epoch(&self) -> Option<u64> {
        self.head.as_ref().ok().map(|head| head.epoch)
    }

    pub(crate) fn chain(&self, full: Point) -> Chain {
        let mut segments = continuation(&self.segments, full.index);
        let reach = segments.last().map_or(full.index, |name| name.last);
        while segments.pop_if(|name| name.time_ns.is_none()).is_some() {}
        let proven = segments
            .last()
            .and_then(|name| name.proven_end())
            .unwrap_or(full);
        Chain {
            full,
            segments,
            end: self.prolonged(proven),
            reach,
        }
    }

    /// Returns the state `proven` with the latest time at which it was current. An idle cluster
    /// uploads no segments, but other objects show how long its state lasted.
    pub(crate) fn prolonged(&self, proven: Point) -> Point {
        let of_head = self
            .head
            .iter()
            .flat_map(|head| [Some(head.end), head.restorable]);
        let later = of_head.flatten().chain(self.fulls.iter().copied());
        later
            .filter(|point| point.index == proven.index)
            .fold(proven, Point::max)
    }

    /// Returns all states that can be restored, the oldest first.
    pub fn spans(&self) -> Vec<Span> {
        let mut spans: Vec<Span> = Vec::new();
        for &full in &self.fulls {
            match spans.last_mut() {
                Some(span) if full.index <= span.to.index => span.fulls.push(full),
                _ => spans.push(Span {
                    from: full,
                    to: self.chain(full).end,
                    fulls: vec![full],
                }),
            }
        }
        spans
    }

    /// Returns the recorded gaps, and the objects that must exist but are not in the list.
    pub fn survey(&self) -> Survey {
        let mut survey = Survey::default();
        for span in self.spans() {
            match self.interruption(&self.chain(span.from)) {
                Some(Interruption::Gap(gap)) => survey.gaps.push(gap),
                Some(Interruption::Missing(error)) => survey.missing.push(error),
                None => {}
            }
        }
        survey.missing.extend(self.fork.clone());
        survey.missing.extend(self.head.clone().err());
        let lost = self
            .finished
            .iter()
            .filter(|full| !self.fulls.contains(full));
        let name = |full: &Point| format!("{}/{}", self.cluster, full.manifest_path());
        survey.missing.extend(lost.map(name).map(Error::Missing));
        survey
    }

    /// Returns the last log index that the cluster is known to have reached. The head alone does
    /// not say that, because a deposed leader can have replaced it with an older one.
    pub(crate) fn last_index(&self) -> u64 {
        let proven = self
            .segments
            .keys()
            .rev()
            .find_map(|name| name.proven_end());
        let ends = self.head.iter().map(|head| head.end).chain(proven);
        let ends = ends.chain(self.gaps.iter().map(|gap| gap.end));
        ends.map(|end| end.index).max().unwrap_or(0)
    }

    fn interruption(&self, chain: &Chain) -> Option<Interruption> {
        let reach = chain.reach;
        if let Some(gap) = self
            .gaps
            .iter()
            .find(|gap| (gap.after..gap.end.index).contains(&reach))
        {
            return Some(Interruption::Gap(format!(
                "the backups have a gap from log index {} to {}, because the leader purged these \
                 entries before it could upload them",
                gap.after + 1,
                gap.end
            )));
        }
        let starts = self.segments.keys().map(|name| name.after);
        let starts = starts.chain(self.gaps.iter().map(|gap| gap.after));
        let last = starts
            .filter(|after| *after > reach)
            .fold(self.last_index(), u64::min);
        (last > reach).then(|| {
            Interruption::Missing(Error::Missing(format!(
                "{}/{LOG}/{}-* (log index {} to {last})",
                self.cluster,
                sortable(last),
                reach + 1
            )))
        })
    }

    /// Returns the chain that contains `moment`. It begins with the newest suitable full backup, or
    /// with the one at the log index `chosen`.
    pub(crate) fn chain_to(&self, moment: Moment, chosen: Option<u64>) -> Result<Chain> {
        let is_usable = |full: &&Point| {
            let is_earlier = match moment {
                Moment::Latest => true,
                Moment::Index(index) => full.index <= index,
                Moment::Before(time_ns) => full.time_ns <= time_ns,
            };
            is_earlier && chosen.is_none_or(|index| index == full.index)
        };
        let Some(&full) = self.fulls.iter().rfind(is_usable) else {
            return Err(self.without_full(chosen));
        };
        let chain = self.chain(full);
        let why = match (moment, &self.head) {
            (Moment::Latest, Ok(_)) if self.last_index() <= chain.end.index => return Ok(chain),
            (Moment::Index(index), _) if index <= chain.end.index => return Ok(chain),
            (Moment::Before(time_ns), _) if time_ns <= chain.end.time_ns => return Ok(chain),
            (Moment::Latest, Err(error @ Error::WrongKey { .. })) => return Err(error.clone()),
            (Moment::Latest, Err(error)) => format!("the end of the backups is unknown: {error}"),
            _ => match self.interruption(&chain) {
                Some(Interruption::Gap(gap)) => gap,
                Some(Interruption::Missing(error)) => error.to_string(),
                None => "the backups end before this moment".to_owned(),
            },
        };
        Err(ends_at(chain.end, &why))
    }

    fn without_full(&self, chosen: Option<u64>) -> Error {
        Error::NotCovered(match (self.fulls.first(), chosen) {
            (None, _) => match self.survey().missing.pop() {
                Some(error) => return error,
                None => format!("cluster {} has no full backup yet", self.cluster),
            },
            (Some(_), Some(index)) => {
                format!("no full backup before this moment has log index {index}")
            }
            (Some(first), None) => format!("the backups begin later, at {first}"),
        })
    }
}

/// Returns the error for a restore that cannot get beyond the state `end`.
pub fn ends_at(end: Point, why: &str) -> Error {
    Error::NotCovered(format!(
        "{why}. The nearest earlier state is --at-index {}, which is complete up to {}",
        end.index,
        rfc3339(end.time_ns)
    ))
}
