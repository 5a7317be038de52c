//! Sends the drill's requests to all nodes, and tracks the addresses behind `dns+` URLs, which stand for all addresses
//! of a host name. Once a second each node gets a batch of requests, called a visit, unless its last one is still
//! running.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    time::Duration,
};

use futures_util::{FutureExt as _, StreamExt as _, future::LocalBoxFuture, stream::FuturesUnordered};
use url::Url;

use super::{
    record::{Node, Record},
    run::Run,
    script::SilenceAction,
    visit::{Answer, NodeClient, Visit, VisitPlan},
};
use crate::{
    base::host_port::is_no_such_host,
    carillonctl::{
        context::Context,
        error::{CtlError, ServerError},
        server::Server,
    },
};

/// The prefix of a URL that stands for all addresses of its host.
const FOLLOW: &str = "dns+";
/// If a node takes longer than this for one batch of the drill's requests, it is recorded as unavailable for that time.
/// This makes short pauses show in the report.
const SLOW_VISIT: Duration = Duration::from_secs(3);

/// The result of one batch of the drill's requests to one node.
pub struct Visited {
    /// The node's index in `Record::nodes`.
    pub index: usize,
    pub answer: Result<Answer, ServerError>,
}

enum Finished {
    Visit(Box<Visit>),
    /// A finished DNS lookup of a host name that stands for several nodes. Holds the name's index in
    /// `DrillNodes::names`, and its addresses, which are `None` if DNS failed.
    LookUp(usize, Option<BTreeSet<IpAddr>>),
}

/// The host name of a `dns+` URL, which stands for one node per address. It is resolved again every second.
struct Name {
    url: String,
    host: String,
    /// For each address that the host has had, the node's index in `Record::nodes`.
    nodes: BTreeMap<IpAddr, usize>,
    is_being_looked_up: bool,
}

/// What the drill needs to send requests to one node: its client, and the alerts waiting to be posted to it. It has the
/// same index as the node in `Record::nodes`.
struct Slot {
    server: Server,
    /// The HTTP client for the node. `None` while requests to the node are in flight, because their future owns the
    /// client.
    client: Option<NodeClient>,
    /// The numbers of the test alerts to post to this node with the next batch of requests.
    pending: BTreeSet<u32>,
    is_from_dns: bool,
    is_listed: bool,
}

/// The nodes of a drill, with the requests and DNS lookups that are in flight.
pub struct DrillNodes<'a> {
    run: &'a Run,
    context: &'a Context,
    names: Vec<Name>,
    slots: Vec<Slot>,
    running: FuturesUnordered<LocalBoxFuture<'a, Finished>>,
    /// How often a node has been picked to create, renew or expire the drill's silence. The count rotates that job
    /// among the nodes.
    silence_action_count: usize,
    is_silence_action_in_flight: bool,
}

impl<'a> DrillNodes<'a> {
    /// Sets up a client for each node in `urls`, and adds the node to `record`. A URL with the prefix `dns+` gives one
    /// node for each current address of its host.
    pub async fn new(
        urls: &[String],
        record: &mut Record,
        run: &'a Run,
        context: &'a Context,
    ) -> Result<Self, CtlError> {
        let mut nodes = DrillNodes {
            run,
            context,
            names: Vec::new(),
            slots: Vec::new(),
            running: FuturesUnordered::new(),
            silence_action_count: 0,
            is_silence_action_in_flight: false,
        };

        for text in urls {
            let url = text.trim_prefix(FOLLOW);
            let server = Server::at(url, &context.globals).map_err(|error| match error {
                CtlError::Url { url, why } => CtlError::Text(format!("{url} is no URL of a node: {why}")),
                other => other,
            })?;
            let host = Url::parse(url).ok().and_then(|url| url.domain().map(str::to_owned));

            match host {
                Some(host) if text.starts_with(FOLLOW) => nodes.follow(url, host, record).await?,
                _ => nodes.add(server, false, record),
            }
        }
        Ok(nodes)
    }

    async fn follow(&mut self, url: &str, host: String, record: &mut Record) -> Result<(), CtlError> {
        let Some(addresses) = look_up(&host).await.filter(|found| !found.is_empty()) else {
            return Err(CtlError::Text(format!("no address was found for the name {host}")));
        };

        self.names.push(Name { url: url.to_owned(), host, nodes: BTreeMap::new(), is_being_looked_up: false });
        self.list(self.names.len() - 1, &addresses, record)
    }

    fn add(&mut self, server: Server, is_from_dns: bool, record: &mut Record) {
        let url = server.shown().to_owned();
        let address = Url::parse(&url).ok().and_then(|url| url.host_str()?.trim_matches(['[', ']']).parse().ok());
        record.nodes.push(Node { url, addresses: Vec::from_iter(address), ..Node::default() });

        let client = NodeClient::new(self.slots.len(), server.clone());
        self.slots.push(Slot { server, client: Some(client), pending: BTreeSet::new(), is_from_dns, is_listed: true });
    }

    /// Applies a DNS result for the host `self.names[name]`: adds a node for each new address, and marks the host's
    /// nodes that are missing from `addresses` as no longer in DNS.
    fn list(&mut self, name: usize, addresses: &BTreeSet<IpAddr>, record: &mut Record) -> Result<(), CtlError> {
        for &address in addresses {
            if !self.names[name].nodes.contains_key(&address) {
                let server = Server::at_address(&self.names[name].url, address, &self.context.globals)?;
                self.names[name].nodes.insert(address, self.slots.len());
                self.add(server, true, record);
            }
        }

        for (address, &index) in &self.names[name].nodes {
            self.slots[index].is_listed = addresses.contains(address);
        }
        Ok(())
    }

    pub fn is_from_dns(&self, index: usize) -> bool {
        self.slots[index].is_from_dns
    }

    /// Returns clients for the nodes that answered their last request.
    pub fn answering(&self, record: &Record) -> Vec<Server> {
        let slots = self.slots.iter().zip(&record.nodes).filter(|(_, node)| node.is_answering);
        slots.map(|(slot, _)| slot.server.clone()).collect()
    }

    pub fn is_busy(&self) -> bool {
        !self.running.is_empty()
    }

    /// Starts the drill's next batch of requests to each node, without waiting for the answers. It posts the test
    /// alerts whose numbers are in `due`. At most one node also gets `silence_action`, a request to create, renew or
    /// expire the drill's silence.
    ///
    /// A node that is still busy gets the alerts at a later call. A node that has left DNS and no longer answers is
    /// skipped.
    pub fn visit_all(&mut self, due: &[u32], silence_action: Option<SilenceAction>, record: &Record) {
        let now = self.run.now();
        let silence = record.silence.as_ref().filter(|silence| now < silence.until);
        let mut silence_action =
            silence_action.and_then(|silence_action| Some((self.take_turn(record)?, silence_action)));

        for (index, (slot, node)) in self.slots.iter_mut().zip(&record.nodes).enumerate() {
            // A pod leaves DNS before it stops. Once it has stopped, its address may be reused by an unrelated pod.
            if !slot.is_listed && !node.is_answering {
                continue;
            }

            slot.pending.extend(due);
            let Some(client) = slot.client.take() else { continue };

            let alerts = std::mem::take(&mut slot.pending).into_iter().filter_map(|number| {
                let alert = record.alerts.get(&number)?;
                Some((number, alert.state(), self.run.alert(number, alert, now)))
            });
            let plan = VisitPlan {
                alerts: alerts.collect(),
                silence: silence.map(|silence| silence.id.clone()),
                silence_action: silence_action
                    .take_if(|(chosen, _)| *chosen == index)
                    .map(|(_, silence_action)| silence_action),
            };

            let visit = client.visit(plan, self.run, self.context);
            self.running.push(visit.map(|visit| Finished::Visit(Box::new(visit))).boxed_local());
        }
    }

    /// Picks the node that is to create, renew or expire the drill's silence, round-robin. Returns `None` if such a
    /// request is in flight, or if every node is busy, not answering, or known to lack the silence.
    fn take_turn(&mut self, record: &Record) -> Option<usize> {
        let is_fit = |index: &usize| {
            let node = &record.nodes[*index];
            self.slots[*index].client.is_some() && node.is_answering && !node.lacks_silence()
        };
        // The first node is usually the one that notifies, so the last one creates the silence.
        let fit: Vec<usize> = (0..self.slots.len()).rev().filter(is_fit).collect();
        if self.is_silence_action_in_flight || fit.is_empty() {
            return None;
        }

        let chosen = fit[self.silence_action_count % fit.len()];
        self.silence_action_count += 1;
        self.is_silence_action_in_flight = true;
        Some(chosen)
    }

    pub fn look_up_names(&mut self) {
        for (index, name) in self.names.iter_mut().enumerate().filter(|(_, name)| !name.is_being_looked_up) {
            name.is_being_looked_up = true;
            let host = name.host.clone();
            self.running.push(async move { Finished::LookUp(index, look_up(&host).await) }.boxed_local());
        }
    }

    /// Waits until a batch of requests to a node, or a DNS lookup, finishes, and updates the nodes in `record`. Returns
    /// the node's answer, or `None` for a lookup. Cancel-safe.
    pub async fn next(&mut self, record: &mut Record) -> Result<Option<Visited>, CtlError> {
        match self.running.next().await {
            Some(Finished::Visit(visit)) => Ok(Some(self.finish(*visit, record))),
            Some(Finished::LookUp(name, found)) => {
                self.names[name].is_being_looked_up = false;
                if let Some(addresses) = found {
                    self.list(name, &addresses, record)?;
                }
                Ok(None)
            }
            None => std::future::pending().await,
        }
    }

    fn finish(&mut self, visit: Visit, record: &mut Record) -> Visited {
        let now = self.run.now();
        let index = visit.client.index;
        self.slots[index].client = Some(visit.client);
        self.is_silence_action_in_flight &= !visit.had_silence_action;

        let node = &mut record.nodes[index];
        if visit.answer.is_err() || now > visit.began + SLOW_VISIT {
            node.is_answering = false;
        }

        if let Ok(Answer { identity, has_silence, .. }) = &visit.answer {
            node.answered(&identity.process, now);
            node.name.clone_from(&identity.name);
            node.program = identity.program;
            if let Some(address) = identity.address.filter(|address| !node.addresses.contains(address)) {
                node.addresses.push(address);
            }
            if let Some(has_it) = has_silence {
                node.showed_silence(*has_it, now);
            }
        }

        Visited { index, answer: visit.answer }
    }
}

/// Resolves `host`, or returns `None` if DNS fails. An unknown name gives an empty set, because a headless Service has
/// no addresses while all its pods are gone.
async fn look_up(host: &str) -> Option<BTreeSet<IpAddr>> {
    match tokio::net::lookup_host((host, 0)).await {
        Ok(found) => Some(found.map(|address| address.ip().to_canonical()).collect()),
        Err(error) => is_no_such_host(&error).then(BTreeSet::new),
    }
}
