//! The firings that follow from the posts: the periods in which one Alertmanager that gets them all holds an alert as
//! firing.

use super::{
    alerts::Alert,
    play::Post,
    senders::{LAG_MAX, RESOLVE_TIMEOUT},
    span::{Ms, SECOND, Span},
};

#[derive(Debug)]
pub struct Firing {
    pub alert: Alert,
    pub start: Ms,
    /// The posted end or the expiry, which may lie ahead. Of the two ends of a pair, either is right.
    pub end: Span,
    pub is_resolved: bool,
    /// The earliest start that its posts gave. After an expiry, that may be the start of the firing before.
    pub posted_start: Ms,
    /// From its first post to the post of its end, or to its expiry.
    pub held: Span,
    /// When one of a pair posted an end, after which the other went on.
    interrupted_at: Option<Ms>,
    /// The time of its last firing post, and the only node that got that.
    pub last_post: (Ms, Option<usize>),
    /// A post came at the moment of its expiry, so nobody can say whether it went on.
    pub is_tied: bool,
}

impl Firing {
    fn begun_by(post: &Post, start: Ms, end: Ms) -> Firing {
        Firing {
            alert: post.alert,
            start,
            end: Span::at(end),
            is_resolved: end <= post.at,
            posted_start: post.starts_at.unwrap_or(start),
            held: Span::new(post.at, end.max(post.at)),
            interrupted_at: None,
            last_post: (post.at, post.node),
            is_tied: false,
        }
    }

    pub fn held_without_break(&self) -> Span {
        Span::new(self.held.from, self.interrupted_at.unwrap_or(self.held.until))
    }

    /// It was over when it was first posted.
    pub fn was_never_held(&self) -> bool {
        self.end.from <= self.held.from && self.held.length() == 0
    }

    fn go_on(&mut self, post: &Post, end: Ms) {
        if self.is_resolved {
            self.interrupted_at.get_or_insert(self.held.until);
        }
        self.is_resolved = false;
        self.end = Span::at(end.max(self.end.until));
        self.held.until = self.end.until;
        self.last_post = (post.at, post.node);
    }

    fn resolve(&mut self, post: &Post, end: Ms) {
        self.is_resolved = true;
        self.end = Span::at(end);
        self.held.until = post.at;
    }
}

/// Those of one alert are next to each other, and in the order of time.
pub fn firings(posts: &[Post]) -> Vec<Firing> {
    let of_alert = |alert| {
        let mut all = Vec::new();
        posts.iter().filter(|post| post.alert == alert).for_each(|post| add(&mut all, post));
        all
    };
    Alert::ALL.into_iter().flat_map(of_alert).collect()
}

fn add(all: &mut Vec<Firing>, post: &Post) {
    let end = post.ends_at.unwrap_or(post.at + RESOLVE_TIMEOUT);
    let start = post.starts_at.unwrap_or(post.at.min(end));
    let is_end = end <= post.at;

    let Some((last, earlier)) = all.split_last_mut() else {
        all.extend((start < end).then(|| Firing::begun_by(post, start, end)));
        return;
    };
    last.is_tied |= !last.is_resolved && (last.end.from - post.at).abs() <= SECOND;
    let runs = !last.is_resolved && post.at < last.end.from;
    let overlaps = start < last.end.until;

    if is_end && end < last.start {
        return;
    }
    if is_end && runs {
        last.resolve(post, end);
    } else if !is_end && (runs || (last.is_resolved && overlaps)) {
        last.go_on(post, end);
    } else if !is_end || (start < end && !overlaps) {
        all.push(Firing::begun_by(post, if overlaps { post.at } else { start }, end));
        return;
    } else if start < end && last.is_resolved && (end - last.end.from).abs() <= LAG_MAX {
        last.end = Span::new(end.min(last.end.from), end.max(last.end.until));
    } else {
        return;
    }

    last.posted_start = last.posted_start.min(start);
    // Of a firing that was over when it was first posted, the first post gives the start.
    if !last.was_never_held() && earlier.last().is_none_or(|before| before.end.until <= start) {
        last.start = last.start.min(start);
    }
}
