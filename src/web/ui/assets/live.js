
// ---- Live updates. Cells change in place and a button announces new alerts, so that the list does not move.
// On a wall screen the whole list is replaced instead. The other pages keep their header up to date, and either renew
// their content or say how old it is. ----
const alertList = $('#alert-list'), newsButton = $('[data-news]');
const isWall = !!alertList?.hasAttribute('data-wall');
/** How long a wall screen names a new critical alert. */
const WALL_NEWS_MS = 300000;
/**
 * The server sends an event every 5 s. Without one, a page polls after QUIET_MS, and warns that it is out of date after
 * STALE_MS.
 */
const QUIET_MS = 7000, STALE_MS = 10000;
/** A button that has moved by more than MOVE_PX asks for confirmation, for REACTION_MS and until the pointer moves. */
const MOVE_PX = 4, REACTION_MS = 2000;
/** A page that does not renew its content says how old it is after this time, or as soon as its header changes. */
const OLD_MS = 60000;
const HEADER_PARTS = ['#standing', '[data-firing]', '[data-silences]', '#health'];
/** For each update whose new critical alerts a wall screen still names: the critical alerts before it, and until when. */
let wallNews = [];

/** Whether the user has opened (true) or closed (false) a <details>, by its id. */
const toggledByUser = new Map();
const detailsId = details => details.id || details.parentElement.dataset.g || 'a' + details.parentElement.dataset.a;

/** Returns a key that identifies a link or button across updates, which may change its text. */
function controlId(el) {
  const owner = el.closest('[data-a], [data-g]');
  const target = el.getAttribute('href') ?? el.getAttribute('formaction');
  return [owner?.dataset.a, owner?.dataset.g, !el.closest('.a-body'), el.tagName, target].join();
}

/** Gives `old` the content of `next`. Keeps the focus, and what the user has opened. */
function putContent(old, next) {
  if (!old || !next) return;
  for (const details of $$('details', next)) details.open = toggledByUser.get(detailsId(details)) ?? details.open;
  if (old.innerHTML === next.innerHTML) return;
  const focused = old.contains(document.activeElement) && controlId(document.activeElement);
  old.replaceChildren(...next.cloneNode(true).childNodes);
  if (!focused) return;
  // If the control is gone, focus its container. If another button took the focus, the next Enter would trigger it.
  const same = $$('a, button, summary, input', old).find(el => controlId(el) === focused);
  (same ?? Object.assign(old, { tabIndex: -1 })).focus({ preventScroll: true });
}

function ageText(since) {
  const seconds = Math.max(0, (Date.now() - new Date(since)) / 1000);
  if (seconds < 90) return Math.floor(seconds) + ' s';
  if (seconds < 5400) return Math.round(seconds / 60) + ' min';
  return seconds < 172800 ? Math.round(seconds / 3600) + ' h' : Math.round(seconds / 86400) + ' d';
}

/**
 * Marks a row or group as gone, or unmarks it. A resolved alert stays in place, struck out, until the list is reloaded.
 */
function markGone(el, isGone) {
  if (isGone === el.hasAttribute('data-gone')) return;
  el.toggleAttribute('data-gone', isGone);

  // The note overlays the line, so that the line's content does not move.
  const line = $('summary, .c-act', el);
  if (isGone) line?.append(make('b', { className: 'gone-word' }, 'not here any more'));
  else if (line) $('.gone-word', line)?.remove();
}

/** Calls `update` for each shown element that still exists. Returns how many of `current` are new. */
function reconcile(key, shown, current, update) {
  const byId = new Map(current.map(el => [el.dataset[key], el]));
  for (const el of shown) {
    const now = byId.get(el.dataset[key]);
    markGone(el, !now);
    if (now) update(el, now);
    byId.delete(el.dataset[key]);
  }
  return [...byId.values()].filter(el => !el.hasAttribute('data-off')).length;
}

/**
 * Replaces a set of buttons. If they change, they ask for confirmation, because the user may be aiming at the old ones.
 */
function putActions(old, next) {
  if (old && next && old.textContent !== next.textContent) old.dataset.changed = '';
  putContent(old, next);
}

/** When an update last moved each set of buttons. `pointedAt` is when the user last moved the pointer. */
const movedAt = new WeakMap();
let pointedAt = 0;

/** Runs `change`, and records which buttons it has moved. */
function notingMoves(change) {
  const top = el => el.getBoundingClientRect().top;
  const before = $$('.actions').filter(el => el.checkVisibility?.() ?? true).map(el => [el, top(el)]);
  const result = change();
  for (const [el, was] of before) if (Math.abs(top(el) - was) > MOVE_PX) movedAt.set(el, performance.now());
  return result;
}

/**
 * Whether the user may have aimed at what was in the button's place before. That is never so for a key press, because
 * the focus moves with the button.
 */
function hasJustMoved(button, click) {
  const at = movedAt.get(button.closest('.actions'));
  if (at === undefined || !click.detail) return false;
  return performance.now() - at < REACTION_MS || (click.pointerType !== 'touch' && pointedAt < at);
}

/** Whether the row is on the screen: not closed, folded, scrolled away or covered. */
function isInSight(row) {
  const box = row && $('.mark', row)?.getBoundingClientRect();
  return !!box && row.contains(document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2));
}

/** Decides whether the click needs a confirmation page, and then names the button `ask` (see changes/sight.rs). */
function decideQuestion(button, click) {
  const rows = button.dataset.rows?.split('.').map(id => $(`[data-a="${id}"]`, button.closest('.g'))) ?? [];
  const isPlain = rows.every(isInSight) && !button.closest('[data-changed]') && !hasJustMoved(button, click);
  button.name = isPlain ? '' : 'ask';
}

/**
 * Updates the headings above the groups and rows that were suppressed when the list was loaded. Returns how many of
 * them fire now.
 */
function showUnsuppressed() {
  const firing = '[data-fires]:not([data-gone])', groups = $$('#suppressed + .gs > ' + firing).length;
  $('#suppressed h2')?.replaceChildren(groups ? 'Suppressed earlier' : 'Suppressed');
  $('#suppressed span')?.toggleAttribute('hidden', groups > 0);
  $('#suppressed b')?.replaceChildren(groups ? `${groups} no longer suppressed` : '');

  let total = groups;
  for (const label of $$('[data-suppressed]')) {
    const fold = label.closest('details'), rows = $$(firing, fold).length;
    const still = $$('.a:not([data-gone])', fold).length - rows;
    label.textContent = `${still} suppressed` + (rows ? `, ${rows} no longer` : '');
    if (rows) fold.open = true;
    total += rows;
  }
  return total;
}

/** Updates the count and the names in the summary of a long group's folded rows. */
function countFolded(fold) {
  const rows = $$('.a:not([data-gone])', fold), gone = $$('.a', fold).length - rows.length, counts = new Map();
  if (gone === Number(fold.dataset.goneRows ?? 0)) return;
  fold.dataset.goneRows = gone;
  for (const { dataset: { name } } of rows) if (name) counts.set(name, (counts.get(name) ?? 0) + 1);

  const names = [...counts].sort((a, b) => b[1] - a[1]).map(([name, n]) => n > 1 ? `${name} ×${n}` : name);
  $('summary > b', fold).textContent = [rows.length && `${rows.length} more`, gone && `${gone} gone`].filter(Boolean).join(', ');
  $('summary > span', fold).textContent = names.join(', ');
}

function copyState(el, now) {
  for (const name of ['data-crit', 'data-fires']) el.toggleAttribute(name, now.hasAttribute(name));
}

const startOf = row => $('.since time, .c-since time', row.closest('.one') ?? row);

/** Shows the start of the alert. If that is later than the start shown, the row is marked as firing again. */
function updateStart(row, now) {
  const shown = startOf(row), next = $('.since time', now);
  row.dataset.since ??= shown.dateTime;
  row.toggleAttribute('data-again', next.dateTime > row.dataset.since);
  if (shown.dateTime === next.dateTime) return;
  shown.nextElementSibling?.replaceChildren(ageText(next.dateTime));
  shown.replaceWith(next.cloneNode(true));
}

/** Updates the links to the runbook, the dashboard and the source. The table view has none. */
function updateLinks(row, now) {
  const body = $('.a-body .acts', row), line = $('.g-acts, .a-acts', row.closest('.one') ?? row);
  if (!body) return;
  const old = [...$$('.book', line), ...$$('[rel]', body)], markup = links => links.map(link => link.outerHTML).join();
  if (markup(old) === markup($$('.links a', now))) return;
  for (const link of old) link.remove();
  line.prepend(...$$('.links .book', now));
  body.append(...$$('.links .btn', now));
}

function updateRow(row, now) {
  updateStart(row, now);
  updateLinks(row, now);
  putContent($('.gx', row), $('.gx', now));
  putContent($('.kv', row), $('.kv', now));
  if (!row.closest('.one')) copyState(row, now);
  for (const actions of $$('.actions', row)) putActions(actions, $('.actions', now));
  const reason = $('.by', now);
  putContent($('.reason, .c-by', row), reason);
  for (const link of $$('a', reason)) link.replaceWith(...link.childNodes);
  putContent($('summary > .meta', row), reason);
}

/** Returns the rows to request updates for: as many as fit into a URL, and only whole groups. */
function trackedRows() {
  const groups = $$('.g').map(group => $$('.a', group));
  return groups.reduce((all, rows) => all.length + rows.length > 200 ? all : [...all, ...rows], $$('tr[data-a]'));
}

/** Whether `rows` includes the rows of `group`, and the group had a row for each of its alerts. */
const hasAllRows = (group, rows) => rows.includes($('.a', group)) && !$('.more', group);

/**
 * Updates a group's head. Its icon, text and buttons change together, and in a group with rows they never represent an
 * alert that has no row.
 */
function updateHead(group, now) {
  const head = $('.head', now), line = $('summary', group), ids = $$('.a', group).map(row => row.dataset.a);
  markGone(group, !head);
  if (!head) return;
  for (const part of ['.meta', '.size']) putContent($(part, line), $(part, head));
  if (!group.matches('.one')) putContent($('.t', line), $('.t', head));
  copyState(group, head);
  const isOfRows = now.hasAttribute('data-of-rows') && $$('[data-a]', now).every(row => ids.includes(row.dataset.a));
  if (ids.length && !isOfRows) return;
  $('.since span', head).textContent = ageText($('.since time', head).dateTime);
  for (const part of ['.mark', '.since']) putContent($(part, line), $(part, head));
  const source = group.matches('.one') ? $('[data-a]', now) : head;
  putContent($('.gx', line), $('.gx', source));
  putActions($('.g-acts .actions', group), $('.actions', source));
  $('.g-acts > .btn', group).setAttribute('href', head.dataset.why);
}

/** Applies `update` to the shown groups and rows, and returns a summary of what is new and what is gone. */
function updateInPlace(update, rows) {
  let alerts = reconcile('a', $$('tr[data-a]'), $$('#changes > [data-a]', update), updateRow);
  const groups = reconcile('g', $$('.g'), $$('#changes > [data-g]', update), (group, now) => {
    const shown = rows.filter(row => group.contains(row));
    // The head of a group of one is its row's line, so note the start before the head changes.
    for (const row of shown) row.dataset.since ??= startOf(row).dateTime;
    updateHead(group, now);
    reconcile('a', shown, $$('[data-a]', now), updateRow);
    if (shown.length) putContent($('.more a', group), $('.beyond', now));
    // New alerts can be counted only in a group that shows all its rows.
    if (hasAllRows(group, rows)) alerts += now.dataset.size - shown.filter(row => !row.hasAttribute('data-gone')).length;
  });
  const gone = $$('[data-gone]:not(.one[data-gone] *)').length, added = (n, noun) => n && `${n} new ${noun}${n > 1 ? 's' : ''}`;
  const back = showUnsuppressed(), again = $$('[data-again]:not([data-gone])').length;
  $$('.rest').forEach(countFolded);
  const changes = [again && `${again} fired again`, back && `${back} no longer suppressed`, gone && `${gone} gone`];
  return [added(groups, 'group'), added(alerts, 'alert'), ...changes].filter(Boolean).join(', ');
}

/** Throws unless `page` has an element that matches `selector`. A sign-on proxy may answer with its login form. */
function expectPart(page, selector) {
  if (!$(selector, page)) throw Object.assign(new Error('another page'), { isSignedOut: !!$('form', page) });
  return page;
}

const currentPage = async () => expectPart(await fragment(location.href), '#results');

function putResults(part, page) {
  if ($(part).textContent === $(part, page).textContent) return;
  putContent($(part), $(part, page));
  $$('[data-copy][hidden]').forEach(setUpCopy);
}

const hasRows = page => !!$('.g, tr[data-a]', page);
/** Whether the page says that nothing fires. */
const isCalm = page => !hasRows(page) || !!$('#notes .verdict, #notes[data-calm]', page);

/**
 * Reloads the content of a list on which nothing fires, where no rows need to stay in place. Returns whether the list
 * was replaced.
 */
async function renewCalmList() {
  const page = await currentPage(), hadRows = hasRows(document);
  const staysSuppressed = hadRows && hasRows(page) && isCalm(page);
  notingMoves(() => putResults(staysSuppressed ? '#notes' : '#results', page));
  $('#notes').toggleAttribute('data-calm', !!$('#notes[data-calm]', page));
  if (staysSuppressed) return false;

  alertList.toggleAttribute('data-changed', hadRows);
  alertList.dataset.live = $('#alert-list', page).dataset.live;
  $('#critical').replaceWith($('#critical', page));
  applyFold(document);
  restore();
  showNews();
  if (hasRows(document)) say($('#sum h1').textContent);
  return true;
}

/**
 * Returns the alerts of one severity level that `now` has, and that `before` lacks or has with an earlier start. Both
 * list only the newest, down to a cutoff.
 */
function addedAlerts(before, now) {
  const starts = new Map($$('data', before).map(alert => [alert.value, alert.dataset.since]));
  const knownUntil = alert => Number(starts.get(alert.value) ?? before.dataset.cutoff ?? -Infinity);
  return $$('data', now).filter(alert => Number(alert.dataset.since) > knownUntil(alert));
}

/**
 * Returns a text that counts the new alerts above warning by severity, and names the most severe. Empty if there are
 * none.
 */
function newCriticalText(before, now) {
  const counts = [], all = [];
  for (const [index, level] of [...now.children].entries()) {
    const added = addedAlerts(before.children[index], level), words = added.map(alert => alert.dataset.severity);
    const atLeast = level.dataset.cutoff && added.length === level.children.length ? '+' : '';
    for (const word of new Set(words)) counts.push(`${words.filter(other => other === word).length}${atLeast} new ${word}`);
    all.push(...added);
  }
  if (!all.length) return '';

  const names = [...new Set(all.map(alert => alert.textContent || 'no name'))];
  const more = names.length > 2 ? ` and ${names.length - 2} more` : '';
  return `${counts.join(', ')}: ${names.slice(0, 2).join(', ')}${more}`;
}

function showNews(critical = '', changes = '') {
  const text = critical || changes, label = text && text + (isWall ? '' : '. Show');
  newsButton.hidden = !text;
  newsButton.classList.toggle('critical', !!critical);
  if ($('span', newsButton).textContent === label) return;
  $('span', newsButton).textContent = label;
  say(text);
}

/** Names the new critical alerts on a wall screen, for as long as they fire, and for WALL_NEWS_MS at most. */
function showWallNews(update) {
  const before = $('#critical'), now = $('#critical', update), added = newCriticalText(before, now);
  before.replaceWith(now);
  if (added) {
    wallNews.push({ before, until: Date.now() + WALL_NEWS_MS });
    soundAlarm(added);
  }
  wallNews = wallNews.filter(news => Date.now() < news.until);
  showNews(wallNews.length ? newCriticalText(wallNews[0].before, now) : '');
}

async function applyUpdate(update, rows) {
  const parts = [...HEADER_PARTS, '#failing', '#sum', '#facets', '#size', '#more-suppressed'];
  notingMoves(() => parts.forEach(part => putContent($(part), $(part, update))));
  document.title = document.title.replace(/^.*? ·/, $$('#sum h1, #sum .scope').map(part => part.textContent).join('') + ' ·');
  if (isWall) {
    showWallNews(update);
    putContent($('#results'), $('#results', await currentPage()));
    return fitTiles();
  }

  const mayRenew = isCalm(document) || $('[data-had-no-alert]', update);
  if (mayRenew && await renewCalmList()) return;
  showNews(newCriticalText($('#critical'), $('#critical', update)), notingMoves(() => updateInPlace(update, rows)));
}

/** The version of the last update of the list. The server sends no update if that is still current. */
let listVersion = '';

async function updateList() {
  const url = new URL(alertList.dataset.live, location.href), rows = isWall ? [] : trackedRows();
  url.searchParams.set('have', listVersion);
  url.searchParams.set('groups', $$('.g').map(group => group.dataset.g).join('.'));
  url.searchParams.set('rows', $$('.g').filter(group => hasAllRows(group, rows)).map(group => group.dataset.g).join('.'));
  url.searchParams.set('alerts', rows.map(row => row.dataset.a).join('.'));
  const update = await fragment(url);
  if (!update) return;
  await applyUpdate(expectPart(update, '[data-version]'), rows);
  // The version does not cover all that a wall screen or an empty list shows, so they never skip an update.
  listVersion = isWall || isCalm(document) ? '' : $('[data-version]', update).dataset.version;
}

/** Gives the header the content that it has in `page`. Returns whether that has changed its text. */
function putHeader(page) {
  const text = () => HEADER_PARTS.map(part => $(part).textContent).join(), before = text();
  // The fragment's links are relative to its own URL.
  for (const link of $$('#health a', page)) link.href = at(link.getAttribute('href').replace(/^(\.\.?\/)+/, ''));
  for (const part of HEADER_PARTS) putContent($(part), $(part, page));
  return text() !== before;
}

/** Replaces the header, and the parts of the page that are marked `data-renewed`. A form in use stays as it is. */
async function renewPage() {
  const page = expectPart(await fragment(location.href), '[data-renewed]'), next = $$('[data-renewed]', page);
  putHeader(page);
  putContent($('.foot > span'), $('.foot > span', page));
  $$('[data-renewed]').forEach((part, index) => $('form:focus-within', part) || putContent(part, next[index]));
}

/** Returns a function that updates the header of a page whose content stays, and makes the page say how old that is. */
function ageingPage() {
  // The editor would lose its input by a reload, so it renews its preview instead.
  const notice = $('#ed') ? null : $('#old'), loadedAt = Date.now();
  let renewedAt = loadedAt;
  const showAge = hasChanged => {
    if (hasChanged || Date.now() - renewedAt >= OLD_MS) {
      renewedAt = Date.now();
      dispatchEvent(new Event('outdated'));
    }
    if (!notice) return;
    notice.hidden &&= !hasChanged && Date.now() - loadedAt < OLD_MS;
    $('[data-age]', notice).textContent = ageText(loadedAt);
  };
  notice?.addEventListener('click', () => location.reload());
  setInterval(showAge, 1000);
  return async () => showAge(putHeader(expectPart(await fragment(at('ui/live?header=1')), '#health')));
}

/**
 * Calls `requestUpdate` whenever the page may be out of date, and shows a banner while that fails. Only the list of
 * alerts gets events, and the other pages poll.
 */
function followServer(requestUpdate) {
  const lost = $('#lost'), isPaused = () => !lost.isConnected || (document.hidden && !isWall);
  let freshAt = Date.now(), askedAt = alertList ? 0 : freshAt, failure, stream, isRunning = false, runAgain = false;

  function showFresh() {
    freshAt = Date.now();
    failure = null;
    if (!lost.hidden) notingMoves(() => { lost.hidden = true; });
    $('[data-live-at]')?.replaceChildren('live, ' + new Date().toLocaleTimeString([], { hourCycle: 'h23' }));
  }

  /** Shows the banner if the page is out of date. A page that was paused first gets the time for one request. */
  function showIfStale() {
    const isStuck = failure || (isRunning && Date.now() - askedAt > 3000);
    if (!failure?.isSignedOut && !(isStuck && Date.now() - freshAt > STALE_MS)) return;
    if (lost.hidden && isWall) soundAlarm('The wall screen is out of date');
    if (lost.hidden) notingMoves(() => { lost.hidden = false; });
    $('[data-age]', lost).textContent = ageText(freshAt);
    $('[data-signed-out]', lost).hidden = !failure?.isSignedOut;
    $('[data-no-answer]', lost).hidden = !!failure?.isSignedOut;
  }

  // One request at a time, so that an older answer never replaces a newer one.
  async function refresh() {
    runAgain = isRunning;
    if (isRunning || isPaused()) return;
    isRunning = true;
    askedAt = Date.now();
    try {
      await requestUpdate();
      showFresh();
    } catch (error) {
      failure = error;
    }
    isRunning = false;
    if (runAgain) refresh();
  }

  // Browsers limit connections, so a paused page closes its stream.
  function listen() {
    if (!alertList || isPaused()) { stream?.close(); stream = null; return; }
    stream ??= Object.assign(new EventSource(at('ui/stream')), {
      onmessage: event => {
        // The random delay spreads the requests of many pages.
        if (event.data === 'news') setTimeout(refresh, Math.random() * 100);
        // The stream can outlive a login, so a keep-alive counts only for a page that has all updates.
        else if (!failure && !isRunning) showFresh();
      },
    });
  }

  // A page that gets no events polls.
  setInterval(() => {
    const isQuiet = failure || Date.now() - freshAt > QUIET_MS;
    if (!isRunning && Date.now() - askedAt > (isQuiet ? 3000 : 30000)) refresh();
    showIfStale();
  }, 1000);
  setInterval(() => {
    for (const time of $$('.since time')) time.nextElementSibling.textContent = ageText(time.dateTime);
  }, 5000);
  addEventListener('rowsloaded', refresh);
  addEventListener('visibilitychange', listen);
  addEventListener('pagehide', () => { stream?.close(); stream = null; });
  addEventListener('pageshow', listen);
  listen();
}

if (alertList) {
  document.addEventListener('click', event => {
    const details = event.target.closest('summary')?.parentElement;
    if (details) toggledByUser.set(detailsId(details), !details.open);

    const button = event.target.closest('.actions button');
    if (button) decideQuestion(button, event);
  });
  document.addEventListener('pointermove', event => {
    if (event.movementX || event.movementY) pointedAt = performance.now();
  });
  newsButton.addEventListener('click', () => {
    // Critical alerts are at the top of the first page.
    if (newsButton.matches('.critical')) location.href = tools.dataset.view;
    else location.reload();
  });
}

if (alertList) followServer(updateList);
else followServer($('[data-renewed]') ? renewPage : ageingPage());
