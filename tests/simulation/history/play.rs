//! Plays a life on simulated nodes, and notes what was done, what the receivers got and what the nodes answered.

use std::fmt;

use serde_json::{Value, json};

use super::{
    alerts::{Alert, Filter},
    life::{Edit, Life, Question, Step},
    receivers::{Receivers, Request},
    senders::{End, Plan},
    span::{Ms, SECOND, Span, written},
};
use crate::stories::site::Site;

const AUTHORS: [&str; 3] = ["minh", "kofi", "ines"];

pub struct Course {
    pub life: Life,
    /// Those that some node has accepted.
    pub posts: Vec<Post>,
    pub silences: Vec<Silence>,
    pub fault: Option<Fault>,
    pub requests: Vec<Request>,
    pub rounds: Vec<Round>,
}

#[derive(Debug)]
pub struct Post {
    pub at: Ms,
    pub alert: Alert,
    pub starts_at: Option<Ms>,
    pub ends_at: Option<Ms>,
    /// The only node that got it.
    pub node: Option<usize>,
}

#[derive(Clone, Debug)]
pub struct Silence {
    /// A silence keeps it when an edit of its matchers gives it another id.
    pub number: usize,
    pub id: String,
    pub author: &'static str,
    pub filter: Filter,
    pub during: Span,
    pub is_acknowledgement: bool,
}

#[derive(Clone, Copy, Debug)]
pub struct Fault {
    pub node: usize,
    pub is_kill: bool,
    pub down: Span,
}

/// What one node has answered to one question.
pub struct Round {
    pub timeline: Answer,
    pub report: Option<Answer>,
    /// For a question about one alert, its whole timeline and its page Why.
    pub whole_and_why: Option<[Answer; 2]>,
}

pub struct Answer {
    pub source: &'static str,
    pub question: Question,
    /// From the request to the response.
    pub asked: Span,
    /// How many posts came before.
    pub posts: usize,
    pub body: Value,
}

impl Round {
    pub fn answers(&self) -> impl Iterator<Item = &Answer> {
        [&self.timeline].into_iter().chain(&self.report).chain(self.whole_and_why.iter().flatten())
    }
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Question { node, filter, receiver, since, until } = self.question;
        let until = until.map(|until| until.to_string()).unwrap_or_default();
        write!(f, "{} of n{node} at {} for {filter:?} {receiver:?} in {since}..{until}", self.source, self.asked.from)
    }
}

impl Course {
    pub fn new(life: Life) -> Course {
        Course { life, posts: Vec::new(), silences: Vec::new(), fault: None, requests: Vec::new(), rounds: Vec::new() }
    }

    pub fn print(&self) {
        println!("{}\n{} nodes, {:?}, {:?}", self.life.config(false), self.life.nodes, self.fault, self.life.outages);
        println!("{:?}, crowded: {:?}", self.life.moved, self.life.crowded);
        self.silences.iter().for_each(|silence| println!("{silence:?}"));

        let posts = self.posts.iter().map(|post| (post.at, format!("{post:?}")));
        let requests = self.requests.iter().map(|request| (request.at, format!("{request:?}")));
        let mut lines = Vec::from_iter(posts.chain(requests));
        lines.sort_by_key(|(at, _)| *at);
        lines.iter().for_each(|(at, line)| println!("{} {line}", written(*at)));
    }
}

struct Player {
    site: Site,
    course: Course,
}

pub fn play(life: Life, seed: u64) -> Course {
    let receivers = Receivers::new(life.outages.clone());
    let shared = receivers.clone();
    let is_calm = !life.has_fault();
    let site =
        Site::warmed_up(life.nodes, &life.config(false), is_calm, seed, Some(Box::new(move |_, _| shared.clone())));

    let steps = life.steps.clone();
    let mut player = Player { site, course: Course::new(life) };
    for (at, step) in steps {
        player.site.until((at / SECOND).cast_unsigned());
        player.take(step);
    }

    let mut requests = receivers.requests.lock().clone();
    requests.sort_by_key(|request| request.at);
    Course { requests, ..player.course }
}

fn matchers(filter: Filter) -> Value {
    filter.pairs().into_iter().map(|(name, value)| json!({"name": name, "value": value, "isRegex": false})).collect()
}

impl Player {
    fn now(&self) -> Ms {
        self.site.now_in_millis().cast_signed()
    }

    /// The node itself if it runs, or else another one.
    fn reachable(&self, node: usize) -> Option<usize> {
        let running = self.site.running();
        running.iter().find(|one| **one == node).or(running.first()).copied()
    }

    /// People use a node that has all silences.
    fn desk(&self) -> Option<usize> {
        self.reachable(self.course.fault.map_or(0, |fault| (fault.node + 1) % self.course.life.nodes))
    }

    fn take(&mut self, step: Step) {
        let now = self.now();
        match step {
            Step::Post(plan) => self.post(plan),
            Step::Silence { number, filter, length, is_acknowledgement } => {
                let (author, during) = (AUTHORS[number], Span::new(now, now + length));
                self.make(Silence { number, id: String::new(), author, filter, during, is_acknowledgement });
            }
            Step::Edit(number, edit) => self.edit(number, edit),
            Step::Down { node, is_kill } => {
                self.course.fault = Some(Fault { node, is_kill, down: Span::at(now) });
                if is_kill { self.site.kill(node) } else { self.site.shut_down(node) }
            }
            Step::Up => {
                self.site.start();
                self.course.fault.as_mut().unwrap().down.until = now;
            }
            Step::Reload => self.site.reload(&self.course.life.config(true)),
            Step::Crowd(name) => {
                let labels = |number| json!({"alertname": name, "instance": format!("crowd-{number}")});
                let alert = |number| json!({"labels": labels(number), "endsAt": written(Span::ALL.until)});
                self.site.post_alerts(&(0..300).map(alert).collect());
            }
            Step::Ask(question) => self.ask(question),
        }
    }

    fn post(&mut self, Plan { alert, starts_at, end, is_from_prometheus, node }: Plan) {
        let at = self.now();
        let ends_at = match end {
            End::Absent => None,
            End::At(end) => Some(end),
            End::After(lifetime) => Some(at + lifetime),
        };

        let mut body = json!({"labels": alert.labels()});
        let url = is_from_prometheus.then(|| "http://prometheus/".to_owned());
        let fields = [("startsAt", starts_at.map(written)), ("endsAt", ends_at.map(written)), ("generatorURL", url)];
        for (name, text) in fields {
            if let Some(text) = text {
                body[name] = json!(text);
            }
        }

        let nodes = node.map_or_else(|| self.site.running(), |node| Vec::from_iter(self.reachable(node)));
        for node in &nodes {
            self.site.ok(*node, "POST", "/alerts", &json!([body]));
        }
        if let Some(first) = nodes.first() {
            self.course.posts.push(Post { at, alert, starts_at, ends_at, node: (nodes.len() == 1).then_some(*first) });
        }
    }

    fn save(&mut self, node: usize, silence: &Value) -> String {
        self.site.ok(node, "POST", "/silences", silence)["silenceID"].as_str().unwrap().to_owned()
    }

    fn make(&mut self, silence: Silence) {
        let Some(node) = self.desk() else { return };
        let body = json!({
            "matchers": matchers(silence.filter),
            "startsAt": written(silence.during.from),
            "endsAt": written(silence.during.until),
            "createdBy": silence.author,
            "comment": if silence.is_acknowledgement { "ACK! mine" } else { "known" },
        });
        let id = self.save(node, &body);
        self.course.silences.push(Silence { id, ..silence });
    }

    fn edit(&mut self, number: usize, edit: Edit) {
        let now = self.now();
        let is_active = |silence: &Silence| silence.number == number && silence.during.until > now + 5 * SECOND;
        let (Some(node), Some(index)) = (self.desk(), self.course.silences.iter().position(is_active)) else { return };

        let mut edited = self.course.silences[index].clone();
        let uri = format!("/silence/{}", edited.id);
        let mut body = self.site.ok(node, "GET", &uri, &Value::Null);
        match edit {
            Edit::Comment => body["comment"] = json!(format!("known since {now}")),
            Edit::Extend(by) => {
                edited.during.until += by;
                body["endsAt"] = json!(written(edited.during.until));
            }
            Edit::Matchers(filter) => {
                edited.filter = filter;
                body["matchers"] = matchers(filter);
            }
            Edit::Expire => {
                self.site.ok(node, "DELETE", &uri, &Value::Null);
                self.course.silences[index].during.until = now;
                return;
            }
        }

        let id = self.save(node, &body);
        if id == edited.id {
            self.course.silences[index] = edited;
        } else {
            self.course.silences[index].during.until = now;
            self.course.silences.push(Silence { id, during: Span::new(now, edited.during.until), ..edited });
        }
    }

    fn ask(&mut self, question: Question) {
        let Some(node) = self.reachable(question.node) else { return };
        let question = Question { node, ..question };
        let timeline = self.answer("timeline", question);

        // Senders wait while a question does, and more delay would squeeze their posts together.
        let is_quick = timeline.asked.length() < SECOND;
        let report = is_quick.then(|| self.answer("report", question));
        let whole = Question { since: 0, until: None, ..question };
        let has_why = is_quick && question.receiver.is_none() && matches!(question.filter, Filter::One(_));
        let whole_and_why = has_why.then(|| ["timeline", "why"].map(|source| self.answer(source, whole)));
        self.course.rounds.push(Round { timeline, report, whole_and_why });
    }

    fn answer(&mut self, source: &'static str, question: Question) -> Answer {
        let Question { node, filter, receiver, since, until } = question;
        let mut query = format!("format=json&since={}", written(since));
        let from = self.now();

        let body = if let ("why", Filter::One(alert)) = (source, filter) {
            // The page of an unknown alert is HTML.
            let page = self.site.page(node, &format!("/why/{}?{query}", alert.fingerprint()));
            serde_json::from_str(&page).unwrap_or_default()
        } else {
            query.extend(until.map(|until| format!("&until={}", written(until))));
            query.extend(receiver.map(|receiver| format!("&receiver={receiver}")));
            query.extend(filter.pairs().into_iter().map(|(name, value)| format!("&filter={name}%3D{value}")));
            self.site.ok(node, "GET", &format!("/carillon/{source}?{query}"), &Value::Null)
        };
        Answer { source, question, asked: Span::new(from, self.now()), posts: self.course.posts.len(), body }
    }
}
