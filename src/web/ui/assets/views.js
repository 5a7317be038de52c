
// ---- The tools above the list: open all, close all, copy link, start page. The browser stores the choices. ----
const tools = $('.tools');

/** Opens or closes the groups under `scope`, as "Open all" or "Close all" was last pressed. */
function applyFold(scope) {
  const fold = store.get('carillonFold');
  if (fold) for (const group of $$('.g > details, .rest', scope)) group.open = fold === 'open';
  for (const button of $$('[data-fold]')) button.setAttribute('aria-pressed', String(button.dataset.fold === fold));
}

function setUpFolding() {
  for (const button of $$('[data-fold]')) {
    button.addEventListener('click', () => {
      const { fold } = button.dataset;
      // Pressing it again, with nothing left to do, returns to the default.
      const isDone = $$('.g > details, .rest').every(group => group.open === (fold === 'open'));
      store.set('carillonFold', store.get('carillonFold') === fold && isDone ? '' : fold);
      applyFold(document);
    });
  }
  applyFold(document);
}

function setUpCopyLink(view) {
  const button = $('[data-copy-link]'), externalUrl = button.dataset.copyLink;
  const page = new URL(view), after = new URLSearchParams(location.search).get('after');
  if (after) page.searchParams.set('after', after);
  button.addEventListener('click', () => copyFor(button, externalUrl ? `${externalUrl}/alerts${page.search}` : page.href));
}

/** Sets up the saved view, to which the start page redirects. The Alerts tab always shows everything. */
function setUpMyView(view) {
  const link = $('#my-view'), button = $('#save-view'), saved = () => store.get('carillonView');
  const show = () => {
    link.hidden = !saved() || saved() === view.search;
    link.href = at('alerts' + (saved() || ''));
    button.hidden = !view.search;
    button.textContent = saved() === view.search ? 'Forget start page' : 'Save as start page';
  };
  button.addEventListener('click', () => {
    store.set('carillonView', saved() === view.search ? '' : view.search);
    say(saved() ? 'Saved. The start page opens this view.' : 'The start page shows all alerts.');
    show();
  });
  show();
  if (saved() && location.href === at('').href) location.replace(link.href);
}

/** The last filters, newest first. Each is a list of matchers and words. */
function storedFilters() {
  try { return JSON.parse(store.get('carillonFilters')).filter(Array.isArray); } catch { return []; }
}

function rememberFilter(view) {
  const filter = view.searchParams.getAll('filter');
  if (!filter.length || $('#results [role=alert]')) return;
  const others = storedFilters().filter(other => String(other) !== String(filter));
  store.set('carillonFilters', JSON.stringify([filter, ...others].slice(0, 5)));
}

/** Suggestions for the empty filter field. Choosing one replaces the whole filter. */
function recentFilters() {
  const view = $('.tools')?.dataset.view;
  if (!view) return [];
  const current = String(new URL(view, location.href).searchParams.getAll('filter'));
  return storedFilters().filter(filter => String(filter) !== current).map(filter => {
    const url = new URL(view, location.href);
    url.searchParams.delete('filter');
    for (const item of filter) url.searchParams.append('filter', item);
    return { shown: filter.join(' '), note: 'recent', url };
  });
}

// A row truncates long texts, so show the whole text in a tooltip.
document.addEventListener('mouseover', event => {
  const cell = event.target.closest?.('.c-name a, .c-txt .gx, .c-lab a, summary > .x');
  if (cell && (cell.scrollWidth > cell.clientWidth || cell.scrollHeight > cell.clientHeight + 2)) cell.title = cell.textContent;
});

if (tools) {
  const view = new URL(tools.dataset.view, location.href);
  setUpFolding();
  setUpCopyLink(view);
  setUpMyView(view);
  rememberFilter(view);
}
