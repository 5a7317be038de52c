
// ---- Live updates. Rows change in place and a button announces new alerts, so that the list does not move.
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
/** The length of the parameters in one request for an update. Proxies take URLs of about 8 kB. */
const QUERY_MAX = 6000;
/** A page that does not renew its content says how old it is after this time, or as soon as its header changes. */
const OLD_MS = 60000;
const HEADER_PARTS = ['#standing', '[data-firing]', '[data-silences]', '#health'];
/** For each update whose new critical alerts a wall screen still names: the critical alerts before it, and until when. */
let wallNews = [];

const ROW = 'li.a, .g, tr[data-a]', FIRING = '[data-fires]:not([data-gone])';
/** Returns the element that has the focus for a row or a group's head. */
const lineOf = row => $('summary, .c-name a', row);
const detailsId = details => details.id || details.parentElement.dataset.g || 'a' + details.parentElement.dataset.a;

/** Returns a key that identifies a control across updates. In a row, a link keeps its text, and elsewhere its URL. */
function controlId(el) {
  const name = !el.matches('a, button') ? el.id : el.closest(ROW) ? el.textContent : el.getAttribute('href');
  const action = el.hasAttribute('formaction') && new URL(el.formAction);
  return [placeOf(el), el.tagName, name, action && action.pathname + action.searchParams.getAll('id')].join();
}

/** Returns the markup in `el`, without ages, strips and tooltips, which change although the alert has not. */
const markupOf = el => el.innerHTML.replace(/<\/time> <span>[^<]*|<path d="[^"]*"| title="[^"]*"(?=>)/g, '');

/** Gives `old` the content of `next`. Keeps the focus, and what the user has opened. */
function putContent(old, next) {
  if (!old || !next) return;
  const opened = $$('details[open]', old).map(detailsId);
  for (const details of $$('details', next)) details.open ||= opened.includes(detailsId(details));
  if (markupOf(old) === markupOf(next)) return;
  const focused = old.contains(document.activeElement) && controlId(document.activeElement);
  old.replaceChildren(...next.cloneNode(true).childNodes);
  if (!focused) return;

  // If the control is gone, focus its row. If another button took the focus, the next Enter would trigger it.
  const same = $$('a, button, summary, input', old).find(el => controlId(el) === focused), row = old.closest(ROW);
  (same ?? (row ? lineOf(row) : Object.assign(old, { tabIndex: -1 }))).focus({ preventScroll: true });
}

function ageText(since) {
  const seconds = Math.max(0, (Date.now() - new Date(since)) / 1000);
  if (seconds < 90) return Math.floor(seconds) + ' s';
  if (seconds < 5400) return Math.round(seconds / 60) + ' min';
  return seconds < 172800 ? Math.round(seconds / 3600) + ' h' : Math.round(seconds / 86400) + ' d';
}

function showAges() {
  for (const time of $$('.since time')) time.nextElementSibling.textContent = ageText(time.dateTime);
}

/**
 * Marks a row or group as gone, or unmarks it. A resolved alert stays in place, struck out, until the list is reloaded.
 */
function markGone(row, isGone) {
  if (isGone === row.hasAttribute('data-gone')) return;
  if (isGone && document.activeElement.closest(ROW) === row) lineOf(row).focus({ preventScroll: true });
  row.toggleAttribute('data-gone', isGone);

  const box = $(':scope > :is(.pick, .c-pick) input', row);
  if (isGone && box?.checked) box.click();
  if (box) box.disabled = isGone;

  // The note overlays the line, so that the line's content does not move.
  const line = $('summary, .c-act', row);
  if (isGone) line.append(make('b', { className: 'gone-word' }, 'not here any more'));
  else $('.gone-word', line).remove();
}

/** Gives a row or group the attributes of `next`, or marks it as gone if there is none. Returns `next`. */
function putState(row, next) {
  markGone(row, !next);
  if (!next) return null;
  for (const name of row.getAttributeNames()) if (!next.hasAttribute(name)) row.removeAttribute(name);
  for (const { name, value } of next.attributes) if (row.getAttribute(name) !== value) row.setAttribute(name, value);
  return next;
}

/** The start with which each row was first shown. A row with a later one is marked as firing again. */
const firstStarts = new WeakMap(), startOf = row => $('.since time, .c-since time', row).dateTime;

function putRow(row, next) {
  if (!firstStarts.has(row)) firstStarts.set(row, startOf(row));
  putContent(row, putState(row, next));
  row.toggleAttribute('data-again', startOf(row) > firstStarts.get(row));
}

/** Replaces the head of a group and each of its rows. The rows keep their order and their folds. */
function putGroup(group, next) {
  for (const row of $$('.a', group)) putRow(row, next && $(`[data-a="${row.dataset.a}"]`, next));
  if (!putState(group, next)) return;
  for (const part of ['summary', '.g-acts', '.more']) putContent($(part, group), $(part, next));
}

/** The folds that have been open. An update opens none of them again, because the user has closed it. */
const openedFolds = new WeakSet();
alertList?.addEventListener('toggle', ({ target }) => openedFolds.add(target), true);

/**
 * Updates the headings above the groups and rows that were suppressed when the list was loaded. Returns how many of
 * them fire now.
 */
function showUnsuppressed() {
  const groups = $$('#suppressed + .gs > ' + FIRING).length;
  $('#suppressed h2')?.replaceChildren(groups ? 'Suppressed earlier' : 'Suppressed');
  $('#suppressed span')?.toggleAttribute('hidden', groups > 0);
  $('#suppressed b')?.replaceChildren(groups ? `${groups} no longer suppressed` : '');

  let total = groups;
  for (const label of $$('[data-suppressed]')) {
    const fold = label.closest('details'), rows = $$(FIRING, fold).length;
    const still = $$('.a:not([data-gone])', fold).length - rows;
    label.textContent = `${still} suppressed` + (rows ? `, ${rows} no longer` : '');
    if (rows && !openedFolds.has(fold)) fold.open = true;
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

/** The groups of the list, or the rows of the table. */
const listItems = () => $$('.g, tr[data-a]');
const idOf = item => item.dataset.g ?? item.dataset.a;
/** Describes an item of the list to the server (see alerts/live.rs). */
const shownAs = item => [idOf(item), ...$$('[data-content], .a', item).map(el => el.dataset.content ?? el.dataset.a)].join('.');
/** For each item, how many alerts were `added` and have `left`, and the `newest` of the added ones. */
const turnovers = new WeakMap();

function putItems(update) {
  // A group whose rows were loaded since the request is not found, and waits for the next update.
  const items = new Map(listItems().map(item => [shownAs(item), item]));
  for (const answer of $$('[data-shown]', update)) {
    const item = items.get(answer.dataset.shown);
    if (!item) continue;
    (item.matches('.g:not(.one)') ? putGroup : putRow)(item, answer.firstElementChild);
    turnovers.set(item, { ...answer.dataset });
  }
  $$('.rest').forEach(countFolded);
  showAges();
  drawTicks();
}

/** Returns the id of the alert in a row, or of one that fires in a group. A closed group's is taken from `update`. */
function alertOf(row, update) {
  const own = row.matches('.g:not(.one)') ? $(FIRING, row) : $('.a', row) ?? row;
  return own?.dataset.a ?? $(`#listed [value="${row.dataset.g}"]`, update)?.textContent;
}

/** Announces what is new and what is gone. `update` is the last one that had the list's surroundings. */
function announce(update) {
  const items = listItems(), ids = items.map(idOf), changes = items.map(item => turnovers.get(item) ?? {});
  const unseen = $$('#listed data', update).filter(item => !ids.includes(item.value));
  const sum = name => changes.reduce((total, change) => total + Number(change[name] ?? 0), 0);
  const added = (n, noun) => n && `${n} new ${noun}${n > 1 ? 's' : ''}`, counted = (n, words) => n && `${n} ${words}`;
  const again = $$('[data-again]:not([data-gone])'), isFlat = !!$('.flat'), allPages = $('#all-pages', update)?.dataset;
  // The alerts of a new group are not counted, so they cannot be told from those on other pages.
  const here = unseen.length + sum('added') + again.length;
  const elsewhere = allPages && (isFlat || !unseen.length) ? Math.max(0, allPages.added - here) : 0;
  const begun = unseen.filter(item => 'new' in item.dataset), moved = unseen.length - begun.length;
  const texts = [
    !isFlat && added(begun.length, 'group'),
    added((isFlat ? begun.length : sum('added')) + elsewhere, 'alert'),
    counted(moved, `more ${isFlat ? 'alert' : 'group'}${moved > 1 ? 's' : ''}`),
    counted(again.length, 'fired again'),
    counted(showUnsuppressed(), 'no longer suppressed'),
    counted(sum('left'), 'gone'),
  ];

  const before = $('#critical'), now = $('#critical', update);
  const [critical] = [...now.children].flatMap((level, index) => addedAlerts(before.children[index], level));
  const newest = changes.find(change => change.newest)?.newest ?? (elsewhere ? allPages.newest : null);
  const changed = again[0] ?? $(`#suppressed + .gs > ${FIRING}, .folded:has([data-suppressed]) ${FIRING}`);
  newsButton.value = critical?.value ?? (begun[0] ?? unseen[0])?.textContent ?? newest ?? (changed && alertOf(changed, update)) ?? '';
  showNews(newCriticalText(before, now), texts.filter(Boolean).join(', '));
}

/** Throws unless `page` has an element that matches `selector`. A sign-on proxy may answer with its login form. */
function expectPart(page, selector) {
  if (!$(selector, page)) throw Object.assign(new Error('another page'), { isSignedOut: !!$('form', page) });
  return page;
}

const currentPage = async () => expectPart(await fragment(location.href), '#results');

const hasRows = page => !!$(ROW, page);
/** Whether the page says that nothing fires. */
const isCalm = page => !hasRows(page) || !!$('#notes .verdict, #notes[data-calm]', page);

/**
 * Reloads the content of a list on which nothing fires, where no rows need to stay in place. Returns whether the list
 * was replaced.
 */
async function renewCalmList() {
  const page = await currentPage(), hadRows = hasRows(document);
  const staysSuppressed = hadRows && hasRows(page) && isCalm(page);
  const part = staysSuppressed ? '#notes' : '#results';
  if ($(part).textContent !== $(part, page).textContent) steadily(() => putContent($(part), $(part, page)));
  $$('[data-copy][hidden]').forEach(setUpCopy);
  $('#notes').toggleAttribute('data-calm', !!$('#notes[data-calm]', page));
  if (staysSuppressed) return false;

  alertList.toggleAttribute('data-changed', hadRows);
  alertList.dataset.live = $('#alert-list', page).dataset.live;
  $('#critical').replaceWith($('#critical', page));
  applyFold(document);
  drawTicks();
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

/** Updates all that surrounds the rows. */
function putSurroundings(update) {
  for (const part of [...HEADER_PARTS, '#failing', '#sum', '#facets', '#size', '#more-suppressed']) putContent($(part), $(part, update));
  document.title = document.title.replace(/^.*? ·/, $$('#sum h1, #sum .scope').map(part => part.textContent).join('') + ' ·');
}

/** Reloads a wall screen, or a list on which nothing fires. Returns whether that has replaced the rows. */
async function renewList(update) {
  if (!isWall && !isCalm(document) && !$('[data-had-no-alert]', update)) return false;
  steadily(() => putSurroundings(update));
  if (!isWall) return renewCalmList();

  showWallNews(update);
  putContent($('#results'), $('#results', await currentPage()));
  fitTiles();
  return true;
}

/** Returns the URLs that together ask for all items of the list. One is enough for about 300 rows. */
function updateUrls() {
  const newUrl = () => new URL(alertList.dataset.live, location.href), urls = [newUrl()];
  for (const shown of listItems().map(shownAs)) {
    if (urls.at(-1).search.length + shown.length > QUERY_MAX) urls.push(newUrl());
    urls.at(-1).searchParams.append('shown', shown);
  }
  for (const url of urls.slice(1)) url.searchParams.set('rest', '1');
  return urls;
}

/** The version of the last answer to each of those URLs. The server sends no update if that is still current. */
let versions = [], surroundings;

/** A row that is replaced during a press would swallow the click. So an update waits for that, for PRESS_MS at most. */
let pressEnded;
const PRESS_MS = 2000;
alertList?.addEventListener('pointerdown', () => pressEnded = new Promise(resolve => {
  setTimeout(resolve, PRESS_MS);
  addEventListener('click', () => setTimeout(resolve), { once: true, capture: true });
}));

async function updateList() {
  for (const [index, url] of updateUrls().entries()) {
    // The version does not cover all that a wall screen or an empty list shows, so they never skip an update.
    if (versions[index] && !isWall && !isCalm(document)) url.searchParams.set('have', versions[index]);
    const update = await fragment(url);
    if (!update) continue;
    await pressEnded;
    expectPart(update, '[data-version] > table');
    if (!index && await renewList(surroundings = update)) {
      versions = [];
      return;
    }

    steadily(() => {
      if (!index) putSurroundings(update);
      putItems(update);
      announce(surroundings);
    });
    versions[index] = $('[data-version]', update).dataset.version;
  }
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
    uncoverFocus();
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
    dispatchEvent(new Event('answered'));
    if (!lost.hidden) steadily(() => { lost.hidden = true; });
    $('[data-live-at]')?.replaceChildren('live, ' + new Date().toLocaleTimeString([], { hourCycle: 'h23' }));
  }

  /** Shows the banner if the page is out of date. A page that was paused first gets the time for one request. */
  function showIfStale() {
    const isStuck = failure || (isRunning && Date.now() - askedAt > 3000);
    if (!failure?.isSignedOut && !(isStuck && Date.now() - freshAt > STALE_MS)) return;
    if (lost.hidden && isWall) soundAlarm('The wall screen is out of date');
    if (lost.hidden) steadily(() => { lost.hidden = false; });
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
      dropEndedTicks();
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
  setInterval(steadily, 5000, showAges);
  addEventListener('rowsloaded', refresh);
  addEventListener('visibilitychange', listen);
  addEventListener('pagehide', () => { stream?.close(); stream = null; });
  addEventListener('pageshow', listen);
  listen();
}

/** Loads the list again, at the page that has the new alert. Without one, the keyboard returns to its row. */
function loadNews(click) {
  if (isWall) return location.assign(tools.dataset.view);
  if (!newsButton.value && click.detail) return location.reload();
  const url = new URL(location.href), row = document.activeElement.closest(ROW);
  url.searchParams.set('show', newsButton.value || (row && ($('.a', row) ?? row).dataset.a) || '');
  url.hash = '';
  location.replace(url);
}

/** Brings the row of the alert `id` on the screen and focuses it, or else the first row. */
function showRow(id) {
  const row = $(`[data-a="${CSS.escape(id)}"]`)?.closest(ROW) ?? $(ROW);
  for (const fold of $$('details')) if (fold.contains(row)) fold.open = true;
  row?.scrollIntoView({ block: 'center' });
  if (row) lineOf(row).focus({ preventScroll: true });

  // The address names the page that the server has chosen, so that a reload stays on it.
  const url = new URL(tools.dataset.view, location.href), after = new URL(alertList.dataset.live, url).searchParams.get('after');
  if (after) url.searchParams.set('after', after);
  history.replaceState(history.state, '', url);
}

const shownAlert = new URLSearchParams(location.search).get('show');
if (alertList && shownAlert !== null) showRow(shownAlert);
newsButton?.addEventListener('click', loadNews);
if (alertList) followServer(updateList);
else followServer($('[data-renewed]') ? renewPage : ageingPage());
