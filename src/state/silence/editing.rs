//! Creates, edits, expires and automatically renews silences on this node. Each change is sent to the peers, and a
//! user's request is answered only when the change is on disk.

use std::{sync::Arc, time::Duration};

use sha2::{Digest as _, Sha256};

use super::{
    Act, Draft, ExpireError, InvalidSilence, NotDurable, Revision, Schedule, SetError, Silence, SilenceChange,
    SilenceId, Silences, State, User, change, is_news,
    model::{self, Checked, Refusal},
    renewal::{self, Recurrence},
    table::SilenceTable,
    wire,
};
use crate::{
    alert::Labels,
    base::{
        clock::Time,
        storage::{Changes, Durable, Table},
    },
    state::outbox::Kind,
};

/// How long a request to change a silence waits for the write to disk. After a timeout the change stays in effect, and
/// is written later.
const DISK_MAX: Duration = Duration::from_secs(5);

impl Silences {
    /// Creates or edits a silence by the rules of tests/alertmanager/api.md, and returns its id once it is on disk. If
    /// the comment has a new recurring schedule (`EVERY! …`), the schedule's current or next window replaces the times
    /// of `draft`.
    ///
    /// # Errors
    /// The draft is refused, and nothing has changed. Or the write fails, and the change is in effect (see
    /// [`NotDurable`]).
    pub async fn set(&self, mut draft: Draft, user: &User) -> Result<SilenceId, SetError> {
        let now = self.clock.now();
        let old = draft.id.as_deref().and_then(|id| self.find(id));
        let is_scheduled = renewal::apply_schedule(&mut draft, old.as_deref(), now)
            .map_err(|error| SetError::Invalid(InvalidSilence::Schedule(error)))?;

        self.save(draft, user, is_scheduled, None, now).await
    }

    /// Like [`Silences::set`], for a request that may arrive more than once, also at different nodes. `key` identifies
    /// the request, and the id of a new silence is derived from it. While that silence lasts, the same `key` changes
    /// nothing. The times of `draft` are kept, so a recurring silence can begin with any window.
    ///
    /// # Errors
    /// As for [`Silences::set`].
    pub async fn set_once(&self, draft: Draft, user: &User, key: &str) -> Result<SilenceId, SetError> {
        Schedule::parse(&draft.comment).map_err(|error| SetError::Invalid(InvalidSilence::Schedule(error)))?;
        self.save(draft, user, false, Some(key), self.clock.now()).await
    }

    /// Returns the id of the silence that [`Silences::set_once`] has created for `key`, unless it has expired.
    #[must_use]
    pub fn created_for(&self, key: &str) -> Option<SilenceId> {
        let (table, now) = self.table_at(self.clock.now());
        let id = id_for(key, &table, now);
        table.get(id.as_str()).is_some().then_some(id)
    }

    async fn save(
        &self,
        draft: Draft,
        user: &User,
        is_scheduled: bool,
        key: Option<&str>,
        now: Time,
    ) -> Result<SilenceId, SetError> {
        let old = draft.id.as_deref().and_then(|id| self.find(id));
        let checked = model::check(draft, old.as_deref(), self.config.mode, now).map_err(|refusal| match refusal {
            Refusal::StartNotBeforeEnd => SetError::StartNotBeforeEnd,
            Refusal::EndInPast => SetError::EndInPast,
            Refusal::Invalid(problem) => SetError::Invalid(problem),
        })?;

        let (id, durable) = self.apply(checked, user, is_scheduled, key, now)?;
        match durable.within(DISK_MAX).await {
            Ok(()) => Ok(id),
            Err(source) => Err(NotDurable { id, source }.into()),
        }
    }

    fn apply(
        &self,
        mut checked: Checked,
        user: &User,
        is_scheduled: bool,
        key: Option<&str>,
        now: Time,
    ) -> Result<(SilenceId, Durable), SetError> {
        let (mut table, now) = self.table_at(now);
        let new_id = key.map(|key| id_for(key, &table, now));
        if let Some(existing) = new_id.as_ref().and_then(|id| table.get(id.as_str())) {
            // The first request may still wait for the disk, and this one must not be answered earlier.
            let durable = self.store.write(Table::Silences, Changes::from_iter([change(existing)]));
            return Ok((existing.id.clone(), durable));
        }

        if is_scheduled {
            // If the schedule's window has already begun, only the rest of it is silenced.
            checked.starts_at = checked.starts_at.max(now);
        }

        let old = match checked.id.as_deref() {
            Some(id) => Some(Arc::clone(table.get(id).ok_or(SetError::NotFound)?)),
            None => None,
        };
        let old = old.filter(|old| old.state(now) != State::Expired);
        if let Some(old) = &old {
            user.may_change(old)?;
        }
        user.may_write(&checked.matchers)?;

        let name = user.name.as_deref();
        if user.is_author
            && let Some(name) = name
        {
            checked.created_by = old.as_ref().map_or_else(|| name.into(), |old| old.created_by.clone());
        }

        let mut changed = Vec::with_capacity(2);
        match old {
            Some(old) if model::keeps_id(&old, &checked, now) => changed.push(self.edited(&old, checked, name, now)?),
            old => {
                let made = self.made(new_id, checked, &table, now)?;
                let made = made.signed(name, if old.is_some() { Act::Edited } else { Act::Created });
                if let Some(old) = old {
                    changed.push(self.ended(&old, name, now));
                }
                self.log(&made, "created", name);
                self.notify(SilenceChange::Created, &made);
                changed.push(made);
            }
        }

        let Some(posted) = changed.pop() else { return Err(SetError::NotFound) };
        let id = posted.id.clone();
        match self.recur(&posted, &table, now) {
            Some(records) => changed.extend(records),
            None => changed.push(posted),
        }

        self.pass_on(&changed);
        let durable = self.commit(&mut table, changed, now);
        Ok((id, durable))
    }

    fn edited(&self, old: &Silence, edit: Checked, name: Option<&str>, now: Time) -> Result<Silence, SetError> {
        let is_extended = edit.ends_at > old.ends_at
            && edit.starts_at.timestamp() == old.starts_at.timestamp()
            && edit.comment == old.comment
            && edit.annotations == old.annotations;

        let edited = old.touched(now, self.config.retention, |silence| {
            silence.starts_at = edit.starts_at;
            silence.ends_at = edit.ends_at;
            silence.created_by = edit.created_by;
            silence.comment = edit.comment;
            silence.annotations = edit.annotations;
            // The size limit must not count the user's name, because Alertmanager stores none.
            silence.update = None;
        });
        self.check_size(&edited)?;

        let edited = edited.signed(name, if is_extended { Act::Extended } else { Act::Edited });
        self.log(&edited, "updated", name);
        self.notify(SilenceChange::Updated, &edited);
        Ok(edited)
    }

    fn made(
        &self,
        id: Option<SilenceId>,
        checked: Checked,
        table: &SilenceTable,
        now: Time,
    ) -> Result<Silence, SetError> {
        let count = table.len();
        let limit = self.config.count_max;
        if limit > 0 && count >= limit {
            return Err(SetError::TooMany { count, limit });
        }

        let made = Silence {
            id: id.unwrap_or_else(|| SilenceId::from(self.random.uuid_v4())),
            matcher_sets: Arc::from([checked.matchers]),
            starts_at: checked.starts_at.max(now),
            ends_at: checked.ends_at,
            updated_at: now,
            expires_at: model::end_of_life(checked.ends_at, self.config.retention),
            created_by: checked.created_by,
            comment: checked.comment,
            annotations: checked.annotations,
            update: None,
            preserved: None,
            may_acknowledge: self.config.acknowledgements,
        };

        self.check_size(&made)?;
        Ok(made)
    }

    fn ended(&self, old: &Silence, name: Option<&str>, now: Time) -> Silence {
        let ended = old.expired(now, self.config.retention).signed(name, Act::Ended);
        self.log(&ended, "expired", name);
        ended
    }

    fn check_size(&self, silence: &Silence) -> Result<(), SetError> {
        let limit = self.config.size_bytes_max;
        if limit == 0 {
            return Ok(());
        }

        let size = wire::size(silence);
        if size > limit { Err(SetError::TooLarge { size, limit }) } else { Ok(()) }
    }

    fn notify(&self, act: SilenceChange, silence: &Silence) {
        if let Some(watcher) = self.watcher.get() {
            watcher(act, silence);
        }
    }

    fn log(&self, silence: &Silence, what: &str, user: Option<&str>) {
        if self.config.log_changes || user.is_some() {
            tracing::info!(
                user,
                id = %silence.id,
                matchers = ?silence.matcher_sets,
                starts_at = %silence.starts_at,
                ends_at = %silence.ends_at,
                created_by = %silence.created_by,
                comment = %silence.comment,
                "silence {what}"
            );
        }
    }

    /// Queues the `changed` silences to be sent to the peers. Call it while the table of silences is locked, so that
    /// changes keep their order.
    fn pass_on(&self, changed: &[Silence]) {
        for silence in changed {
            self.outbox.push(Kind::Silence, silence.id.as_str().as_bytes(), || wire::encode(silence));
        }
    }

    /// Stores the `changed` silences in `table`, and queues them for the disk. The returned future resolves when they
    /// are written. Queueing under the table's lock keeps the writes in order.
    pub(super) fn commit(&self, table: &mut SilenceTable, changed: Vec<Silence>, now: Time) -> Durable {
        let mut changes = Changes::with_capacity(changed.len());
        for silence in changed {
            changes.push(change(&silence));
            self.update_digest(&silence);
            let silence = self.adopted(silence);
            if let Some(record) = self.recorder.get()
                && let Some(revision) = Revision::between(table.get(silence.id.as_str()).map(Arc::as_ref), &silence)
            {
                record(revision);
            }
            table.put(silence, now);
        }

        self.note_sizes(table);
        self.store.write(Table::Silences, changes)
    }

    /// Ends the silence with `id` now, and returns once that is on disk. A silence that has already expired stays as it
    /// is.
    ///
    /// # Errors
    /// There is no such silence, `user` may not end it, or the write fails.
    pub async fn expire(&self, id: &str, user: &User) -> Result<(), ExpireError> {
        let (id, durable) = {
            let (mut table, now) = self.table_at(self.clock.now());
            let old = Arc::clone(table.get(id).ok_or(ExpireError::NotFound)?);
            user.may_change(&old)?;
            if old.state(now) == State::Expired {
                return Ok(());
            }

            let ended = self.ended(&old, user.name.as_deref(), now);
            let id = ended.id.clone();
            let changed = vec![ended];
            self.pass_on(&changed);
            (id, self.commit(&mut table, changed, now))
        };

        durable.within(DISK_MAX).await.map_err(|source| NotDurable { id, source }.into())
    }

    /// Renews the silences that continue automatically. One whose comment begins with `ACK!` is extended while a
    /// matching alert fires. One that begins with `EVERY!` gets a successor once it has started. `firing` returns the
    /// labels of all firing alerts. It is called without a lock, and only if needed.
    ///
    /// Every node does this, so the results are treated like silences from peers: no limit applies, the callback for
    /// changes is not called, and a newer change wins.
    pub fn renew(&self, now: Time, firing: impl FnOnce() -> Vec<Labels>) {
        let renewable = self.table().renewable();
        if renewable.is_empty() {
            return;
        }

        let mut changed = renewal::extensions(&renewable, firing, self.config.retention, now);
        let (mut table, now) = self.table_at(now);
        changed.retain(|extended| is_news(extended, &table, now));
        self.commit_renewed(&mut table, changed, now);

        for silence in table.renewable() {
            let records = self.recur(&silence, &table, now).unwrap_or_default();
            self.commit_renewed(&mut table, records, now);
        }
    }

    pub(super) fn commit_renewed(&self, table: &mut SilenceTable, changed: Vec<Silence>, now: Time) {
        if !changed.is_empty() {
            self.pass_on(&changed);
            drop(self.commit(table, changed, now));
        }
    }

    /// Creates the next occurrence of a recurring silence, once the current one has started. Returns two silences: the
    /// next occurrence, then `silence` with its recurrence removed. The order matters, because a peer that received
    /// only the second would never create the next occurrence. The next occurrence is left out if it already exists, or
    /// if `silence` is past its retention. `None` if `silence` is not recurring or has not started.
    fn recur(&self, silence: &Silence, table: &SilenceTable, now: Time) -> Option<Vec<Silence>> {
        let Recurrence { current, next } = renewal::recurrence(silence, self.config.retention, now)?;
        if next.is_none() {
            tracing::warn!(
                id = %silence.id,
                comment = %silence.comment,
                "a recurring silence is not continued, because its last window ended more than --data.retention ago"
            );
        }

        let next = next.filter(|next| is_news(next, table, now));
        if let Some(next) = &next {
            self.log(next, "created", None);
        }
        Some(next.into_iter().chain([current]).collect())
    }
}

/// Returns the id of the silence for the request `key`. Every node computes the same id, so two copies become one when
/// they are merged. The ids of expired silences are passed over: who sends the request after that wants a new silence.
fn id_for(key: &str, table: &SilenceTable, now: Time) -> SilenceId {
    let mut hash: [u8; 32] = Sha256::digest(key).into();
    loop {
        let id = uuid::Builder::from_random_bytes(std::array::from_fn(|i| hash[i])).into_uuid().to_string();
        if table.get(&id).is_none_or(|silence| silence.state(now) != State::Expired) {
            return id.into();
        }
        hash = Sha256::digest(hash).into();
    }
}
