// Carillon: the script of the web pages. The other scripts of this folder are appended to it, and share its scope.
//
// It is optional: every page can be read and filtered, and can create and expire silences, without it.
//
// It builds no HTML from text: label values go through textContent, and fragments of pages come from the server's
// templates. It sets no style attributes, which the Content-Security-Policy forbids.
'use strict';
const $ = (s, el = document) => el.querySelector(s), $$ = (s, el = document) => [...el.querySelectorAll(s)];
const make = (tag, props = {}, ...kids) => { const el = Object.assign(document.createElement(tag), props); el.append(...kids); return el; };
const root = document.body.dataset.root || './';
const at = path => new URL(root + path, location.href);
/** Wraps a storage of the browser. One that blocks site data throws at its mere name, and values then last for this page. */
function storage(name) {
  const unsaved = new Map();
  return {
    get(key) {
      try { return unsaved.get(key) ?? window[name].getItem(key); } catch { return null; }
    },
    set(key, value) {
      unsaved.delete(key);
      try { window[name].setItem(key, value); } catch { unsaved.set(key, value); }
    },
  };
}
const store = storage('localStorage'), tabStore = storage('sessionStorage');
const say = text => { const el = $('#say'); if (el) el.textContent = text; };
const parse = html => new DOMParser().parseFromString(html, 'text/html').body;
async function fragment(address) {
  // The page's zone, and not that of the cookies, which another tab may have changed: the footer names only one.
  const url = new URL(address, location.href);
  url.searchParams.set('tz', $('[data-zone]').dataset.zone);
  const answer = await fetch(url, { headers: { Accept: 'text/html' }, redirect: 'manual', signal: AbortSignal.timeout(30000) });
  // A sign-on proxy refuses an expired session, or redirects it to its login page.
  const isSignedOut = answer.type === 'opaqueredirect' || [401, 403].includes(answer.status);
  if (!answer.ok) throw Object.assign(new Error(String(answer.status)), { isSignedOut });
  return answer.status === 204 ? null : parse(await answer.text());
}

// ---- 1. bookmarks of Alertmanager's pages: "/#/alerts?…" lives behind the hash, so only the browser can see it ----
function fromOldHash(hash) {
  const m = /^#\/?(alerts|silences|status|settings)?(\/new|\/[\w-]+(?:\/edit)?)?\/?(?:\?(.*))?$/.exec(hash);
  if (!m) return hash.startsWith('#/') ? 'alerts' : null;
  // As in Alertmanager, "+" is a space.
  const old = new URLSearchParams(m[3] || ''), now = new URLSearchParams(), page = m[1] || 'alerts', rest = page === 'silences' ? m[2] || '' : '';
  const whole = (old.get('filter') || '').trim(), matcher = /(?:"(?:[^"\\]|\\.)*"|[^\s{}!=~,"']+)\s*(?:=~|!~|!=|=)\s*"(?:[^"\\]|\\.)*"/g;
  // A filter that is not just a list of matchers goes to the server in one piece, which parses it or reports the error.
  const isPlain = /^(\{[\s,]*\}|[\s,]*)$/.test(whole.replace(matcher, ''));
  for (const f of isPlain ? whole.match(matcher) ?? [] : [whole]) now.append('filter', f);
  if (page === 'alerts') {
    const on = (k, d) => old.has(k) ? old.get(k) !== 'false' : d;
    const state = [['active', true], ['silenced', false], ['inhibited', false], ['muted', false]].filter(([k, d]) => on(k, d)).map(([k]) => k);
    if (state.join() !== 'active') for (const k of state) now.append('state', k);
    if (old.get('receiver')) now.set('receiver', old.get('receiver'));
    if (old.has('group')) now.set('group', old.get('group'));
    if (old.has('customGrouping')) now.set('view', 'custom');
  }
  if (old.get('comment')) now.set('comment', old.get('comment'));
  const path = page === 'settings' ? 'status' : page + rest;
  return path + (now.size ? '?' + now : '');
}
function followOldHash() { const to = fromOldHash(location.hash); if (to) location.replace(at(to)); return !!to; }
addEventListener('hashchange', followOldHash);

// ---- 2. times: the server writes them in the user's zone, which only the browser knows; one click shows UTC ----
const zone = Intl.DateTimeFormat().resolvedOptions().timeZone || 'UTC', zoneLink = $('[data-zone]');
const cookie = name => decodeURIComponent(new RegExp('(?:^|; *)' + name + '=([^;]*)').exec(document.cookie)?.[1] || '');
const keep = (name, value, age) => { document.cookie = name + '=' + encodeURIComponent(value) + '; Path=/; Max-Age=' + age + '; SameSite=Lax'; };
if (cookie('carillon_tz') !== zone) {
  keep('carillon_tz', zone, 31536000);
  // Reload once to show the page in the right zone, but not in the editor, where input would be lost.
  if (cookie('carillon_tz') === zone && !cookie('carillon_zone') && zone !== zoneLink?.dataset.zone && !$('#ed') && !location.hash) location.reload();
}
followOldHash(); // only now, so that the next page is requested with the cookie
if ($('#ed')) zoneLink.hidden = true; // what was typed would be lost
else if (zone !== 'UTC') {
  const isUtc = zoneLink.dataset.zone === 'UTC';
  zoneLink.textContent = isUtc ? 'Show local times' : 'Show UTC';
  zoneLink.addEventListener('click', ev => { ev.preventDefault(); keep('carillon_zone', isUtc ? '' : 'UTC', isUtc ? 0 : 31536000); location.reload(); });
}

// ---- 3. fields that suggest what exists; in the filter, Enter adds and Backspace takes the last chip back as text ----
// `recent` returns suggestions for the empty field, each with a URL to go to.
function suggests(field, list, source, choose, error, recent = () => []) {
  const attributes = { role: 'combobox', 'aria-autocomplete': 'list', 'aria-controls': list.id, 'aria-expanded': 'false' };
  for (const [name, value] of Object.entries(attributes)) field.setAttribute(name, value);
  let marked = -1, timer, asked = 0, offered = [];
  const accept = item => item.url ? location.assign(item.url) : choose(item.text);

  function mark(index) {
    marked = index;
    $$('li', list).forEach((li, other) => li.setAttribute('aria-selected', String(other === index)));
    if (index < 0) field.removeAttribute('aria-activedescendant');
    else field.setAttribute('aria-activedescendant', list.id + index);
  }
  function offer(items) {
    // An identical response must not replace the item under the pointer.
    if (JSON.stringify(items) === JSON.stringify(offered)) return mark(-1);
    offered = items;
    list.replaceChildren(...items.map((item, index) => {
      // Mousedown only keeps the focus in the field. If it chose the item, the end of a tap could hit the next page.
      const onmousedown = ev => ev.preventDefault();
      const onclick = () => accept(item);
      const texts = [make('span', {}, item.shown), make('span', { className: 'dim' }, item.note)];
      return make('li', { id: list.id + index, role: 'option', className: 'm', onmousedown, onclick }, ...texts);
    }));
    list.hidden = !items.length;
    field.setAttribute('aria-expanded', String(!list.hidden));
    mark(-1);
  }
  function showError(text) {
    Object.assign(error, { textContent: text, hidden: !text });
    field.setAttribute('aria-describedby', error.id);
    field.setAttribute('aria-invalid', String(!!text));
  }
  async function ask() {
    const mine = ++asked, url = new URL(source, location.href);
    url.searchParams.set('q', field.value.trim());
    const found = await fragment(url).catch(() => null);
    if (!found || mine !== asked || document.activeElement !== field) return;
    const items = $$('li', found).map(li => ({ text: li.dataset.filter, shown: $('b', li).textContent, note: $('i', li).textContent }));
    offer(field.value ? items : [...recent(), ...items]);
    if (error) showError($('[data-wrong]', found)?.textContent || '');
  }

  field.addEventListener('focus', () => { if (!field.value) offer(recent()); });
  field.addEventListener('blur', () => offer([]));
  field.addEventListener('input', () => {
    if (offered.some(item => item.url)) offer([]);
    clearTimeout(timer);
    timer = setTimeout(ask, 60);
  });
  field.addEventListener('keydown', ev => {
    const n = offered.length;
    if (ev.key === 'ArrowDown') { ev.preventDefault(); if (n) mark((marked + 2) % (n + 1) - 1); else ask(); }
    else if (ev.key === 'ArrowUp' && n) { ev.preventDefault(); mark((marked + 1 + n) % (n + 1) - 1); }
    else if (ev.key === 'Enter' && marked >= 0) { ev.preventDefault(); accept(offered[marked]); }
    else if (ev.key === 'Enter' && field.getAttribute('aria-invalid') === 'true') ev.preventDefault();
    else if (ev.key === 'Escape') { if (n) offer([]); else field.blur(); }
  });
  return ask;
}
const q = $('#q'), bar = $('form.bar'), rcv = $('#rcv[data-suggest]');
if (q && bar?.dataset.suggest) {
  suggests(q, $('#sugg'), bar.dataset.suggest, text => { q.value = text; bar.requestSubmit(); }, $('#qerr'), recentFilters);
  q.addEventListener('keydown', ev => {
    const chip = ev.key === 'Backspace' && !q.value && !ev.repeat && $$('.chip', bar).pop(); if (!chip) return;
    ev.preventDefault(); location.href = $('.term', chip).href;
  });
}
if (rcv) rcv.addEventListener('focus', suggests(rcv, $('#rsugg'), rcv.dataset.suggest, text => { rcv.value = text; rcv.form.requestSubmit(); }));
const groupBy = $('#grp');
if (groupBy) suggests(groupBy, $('#gsugg'), at('ui/suggest?what=label'), text => { groupBy.value = text; bar.requestSubmit(); });
for (const b of $$('button[data-noscript]')) b.hidden = true; // it stays the form's button for Enter
// Submit on change; without a script the button does it.
for (const select of $$('form.bar select')) select.addEventListener('change', () => select.form.requestSubmit());
bar?.addEventListener('submit', () => { for (const f of $$('input[name=filter], select, input[name=receiver], input[name=group]', bar)) if (!f.value && f.name !== 'group') f.disabled = true; });
addEventListener('pageshow', () => $$('form.bar :is(input, select):disabled').forEach(f => { f.disabled = false; }));

// ---- 4. labels: Alt and a click exclude the label from the filter ----
document.addEventListener('click', ev => {
  const a = ev.target.closest?.('a.l'); if (!a || !ev.altKey) return;
  const url = new URL(a.href), all = url.searchParams.getAll('filter'), last = all.pop(); if (!last) return;
  ev.preventDefault(); url.searchParams.delete('filter');
  // A quoted name may contain "=".
  for (const f of [...all, last.replace(/^("(?:[^"\\]|\\.)*"|[^=]*)=/, '$1!=')]) url.searchParams.append('filter', f);
  location.href = url;
});

// ---- 5. groups: their rows are fetched when they are opened ----
async function loadRows(group) {
  if (!group.open || !group.dataset.fragment || !group.isConnected) return;
  const placeholder = $('.more', group), note = $('.state', placeholder) ?? placeholder.appendChild(make('span', { className: 'state' }));
  const slow = setTimeout(() => { note.textContent = ' loading'; }, 400);
  try {
    const loaded = $('details', await fragment(group.dataset.fragment));
    steadily(() => {
      placeholder.replaceWith(...$$(':scope > :not(summary)', loaded));
      applyFold(group);
    });
    group.dataset.content = loaded.dataset.content;
    delete group.dataset.fragment;
    dispatchEvent(new Event('rowsloaded'));
    drawTicks();
  } catch (error) {
    if (error.message === '404') {
      placeholder.replaceChildren('This group is gone.');
    } else {
      note.textContent = ' not answered; try the link';
      addEventListener('answered', () => queueRows(group), { once: true });
    }
  }
  clearTimeout(slow);
}
// Groups load one after the other, so that "Open all" stays below the server's limit of concurrent requests.
let rowsLoaded = Promise.resolve();
const queueRows = group => { rowsLoaded = rowsLoaded.then(() => loadRows(group)); };
document.addEventListener('toggle', ({ target }) => queueRows(target), true);

// ---- 6. copy as text: over plain HTTP there is no clipboard API, so a selection is copied ----
async function copyText(text) {
  try { await navigator.clipboard.writeText(text); return true; } catch { /* fall back to execCommand */ }
  const field = make('textarea', { className: 'sr', value: text }), from = document.activeElement;
  document.body.append(field);
  field.select();
  const done = document.execCommand('copy');
  field.remove();
  from?.focus();
  return done;
}
/** Copies `text`, and shows the result on `button` until it loses the focus. */
async function copyFor(button, text) {
  button.dataset.label ??= button.textContent;
  button.textContent = await copyText(text) ? 'Copied' : 'Not copied: the browser refuses it';
  button.onblur = () => { button.textContent = button.dataset.label; };
  say(button.textContent);
}
function setUpCopy(button) {
  button.hidden = false;
  button.addEventListener('click', () => {
    const source = $(button.dataset.copy), acts = $$('.acts', source);
    for (const act of acts) act.hidden = true;
    const text = source.matches('pre') ? source.textContent : source.innerText.replace(/\n{2,}/g, '\n');
    for (const act of acts) act.hidden = false;
    copyFor(button, text);
  });
}
$$('[data-copy]').forEach(setUpCopy);

// ---- 7. keyboard ----
const keysOff = () => store.get('carillonKeys') === 'off';
const keys = $('#keys-on');
if (keys) { keys.closest('[hidden]')?.removeAttribute('hidden'); keys.checked = !keysOff(); keys.addEventListener('change', () => store.set('carillonKeys', keys.checked ? 'on' : 'off')); }
/** Clicks the link that matches `selector` in the focused row or group, but not in a row inside that group. */
function near(selector) {
  const owner = document.activeElement?.closest('.a, .g, tr');
  if (owner) $(selector, $(':scope:not(.one) > .g-acts', owner) ?? owner)?.click();
}
let g = false;
document.addEventListener('keydown', ev => {
  if (ev.ctrlKey || ev.metaKey || ev.altKey || keysOff() || ev.target.matches('input:not([type=checkbox]), textarea, select')) return;
  const go = g && { a: 'alerts', s: 'silences', w: 'why', p: 'report', c: 'cluster', r: 'routes', t: 'status' }[ev.key]; g = ev.key === 'g';
  if (go) { location.href = at(go); return; }
  const act = { '/': () => q?.focus(), j: () => stepFocus(1), k: () => stepFocus(-1), '.': () => $('[data-news]:not([hidden])')?.click(), '?': () => { location.href = at('help'); },
    x: () => document.activeElement?.closest('.one, li.a, tr, .sil')?.querySelector('input[type=checkbox]')?.click(),
    s: () => ticksInSight().size ? $('.selbar button').click() : near('a[href*="silences/new"]'), w: () => near('a[href*="why/"]:not(.book)'),
    o: () => $('[data-fold=open]')?.click(), c: () => $('[data-fold=closed]')?.click(),
    e: () => focusInSight($('.g summary')), q: () => focusInSight($('#suppressed + .gs summary')), Escape: () => document.activeElement?.blur() }[ev.key];
  if (act) { ev.preventDefault(); act(); }
});
