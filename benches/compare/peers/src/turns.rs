//! Short turns of several groups of clients, and the choice of the best number of clients.

use std::time::{Duration, Instant};

use anyhow::Result;

use crate::drive::{Clients, Limit, Tally};
use crate::options::Options;
use crate::side::Side;

/// The speed of a shared machine changes within seconds, so only short turns meet the same one.
const TURN: Duration = Duration::from_millis(40);
/// A turn begins and ends with few busy clients. With fewer requests for each client, that would
/// decide the rate.
const TURN_REQUESTS_MIN: u64 = 4;
const WARM_UP: Duration = Duration::from_secs(1);
/// The time in which the numbers of clients of one side are compared.
const TRIAL: Duration = Duration::from_secs(3);

/// Clients that take turns with others.
pub(crate) struct Group<'a> {
    pub(crate) clients: Clients<'a>,
    /// Requests per second in the last round, from which the length of a turn follows.
    rate: f64,
}

impl<'a> Group<'a> {
    /// Returns warm clients of a side: as many as give it the highest rate, of these numbers.
    pub(crate) async fn best(side: &'a Side, options: &Options, numbers: &[usize]) -> Result<Self> {
        let mut groups = Vec::new();
        let warm_up = Limit::Time(WARM_UP / numbers.len() as u32);
        for &number in numbers {
            let mut clients = Clients::connect(side, &options.for_clients(number)).await?;
            let mut tally = Tally::default();
            clients.turn(warm_up, &mut tally).await?;
            let rate = tally.rate();
            groups.push(Group { clients, rate });
        }
        let best = match groups.len() {
            1 => 0,
            _ => fastest(&take_turns(&mut groups, TRIAL).await?),
        };
        Ok(groups.swap_remove(best))
    }
}

/// Returns the place of the highest rate. A rate with failed requests counts only if all have some.
fn fastest(tallies: &[Tally]) -> usize {
    let rank = |&place: &usize| {
        let tally: &Tally = &tallies[place];
        (tally.errors.is_empty(), tally.rate() as u64)
    };
    (0..tallies.len()).max_by_key(rank).unwrap_or_default()
}

/// Lets the groups take turns for this time, in a new random order each time.
pub(crate) async fn take_turns(groups: &mut [Group<'_>], length: Duration) -> Result<Vec<Tally>> {
    let mut tallies: Vec<Tally> = groups.iter().map(|_| Tally::default()).collect();
    let mut order: Vec<usize> = (0..groups.len()).collect();
    let begun = Instant::now();
    while begun.elapsed() < length {
        fastrand::shuffle(&mut order);
        for &place in &order {
            let Group { clients, rate } = &mut groups[place];
            let least = TURN_REQUESTS_MIN * clients.options.clients as u64;
            let count = least.max((*rate * TURN.as_secs_f64()) as u64);
            clients
                .turn(Limit::Requests(count), &mut tallies[place])
                .await?;
        }
    }
    for (group, tally) in groups.iter_mut().zip(&tallies) {
        group.rate = tally.rate();
    }
    Ok(tallies)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tally(successes: usize, failures: u64) -> Tally {
        Tally {
            elapsed: Duration::from_secs(1),
            latencies: vec![Duration::ZERO; successes],
            errors: (0..failures).map(|n| (n.to_string(), 1)).collect(),
        }
    }

    #[test]
    fn the_best_number_of_clients_has_the_highest_rate_without_errors() {
        assert_eq!(fastest(&[tally(5, 0), tally(9, 0), tally(7, 0)]), 1);
        assert_eq!(fastest(&[tally(5, 0), tally(9, 1), tally(7, 0)]), 2);
        assert_eq!(fastest(&[tally(5, 1), tally(9, 1)]), 1);
    }
}
