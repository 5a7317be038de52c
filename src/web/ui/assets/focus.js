
// ---- The keyboard's place in a list: it moves by rows, stays in sight, and is found again on the next page. ----
/* global $, $$, ROW, TICK_BOX, alertList, bar, boxOf, isRendered, lineOf, q, tabStore */
/* exported stepFocus */
const FILTERED = 'carillon-filtered';

/** The elements that `j` and `k` go to. */
const focusStops = () => $$('.a summary, .g > details > summary, .folded > summary, .flat tbody .c-name a:not(.book), .sil a').filter(isRendered);

/** Focuses `el`. Browsers scroll by themselves only to what is wholly out of sight. */
function focusInSight(el) {
  el?.focus({ preventScroll: true });
  el?.scrollIntoView({ block: 'nearest' });
}

/** Moves the focus by `steps` rows. A checkbox or a button stands for its row. */
function stepFocus(steps) {
  const stops = focusStops(), focused = document.activeElement, row = focused.closest(`${ROW}, .sil`);
  const index = stops.includes(focused) ? stops.indexOf(focused) : stops.findIndex(stop => row?.contains(stop));
  focusInSight(stops[Math.max(0, Math.min(stops.length - 1, index + steps))]);
}

/** Moves the button for news to the other edge of the screen while it would cover the focus. */
function uncoverFocus() {
  const news = $('.news:not([hidden])'), focused = document.activeElement;
  // A press on the button gives the focus to it, or in WebKit to `main`. It must not move before the release.
  if (!news || news.contains(focused) || focused.matches('main')) return;

  news.classList.remove('away');
  if (focused === document.body) return;
  const [button, focus] = [$('.pill', news), focused].map(boxOf);
  const covers = button.left < focus.right && focus.left < button.right && button.top < focus.bottom && focus.top < button.bottom;
  news.classList.toggle('away', covers);
}
for (const type of ['focusin', 'scroll']) addEventListener(type, uncoverFocus);

// The first tick brings up the bar of the selection, perhaps over the row.
document.addEventListener('change', ({ target }) => {
  if (target.matches(TICK_BOX) && document.activeElement.matches(':focus-visible')) focusInSight(document.activeElement);
});

/** Notes the row from which a click leaves the list, for Back. */
function noteRow({ target }) {
  if (!target.closest('a, button')) return;
  const row = target.closest(ROW) ?? document.activeElement.closest(ROW);
  if (row) history.replaceState({ ...history.state, group: row.closest('.g')?.dataset.g, alert: row.dataset.a }, '');
}

function notedLine() {
  const { group, alert } = history.state ?? {};
  const head = group && $(`[data-g="${group}"]`), row = alert && $(`[data-a="${alert}"]`, head ?? document);
  return [row?.closest(ROW), head].filter(Boolean).map(lineOf).find(isRendered);
}

bar?.addEventListener('submit', () => {
  if (document.activeElement === q) tabStore.set(FILTERED, '1');
});
alertList?.addEventListener('click', noteRow);
addEventListener('pageshow', () => {
  const wasFiltered = tabStore.get(FILTERED);
  tabStore.set(FILTERED, '');
  if (document.activeElement !== document.body) return;
  (wasFiltered ? focusStops()[0] ?? q : notedLine())?.focus({ preventScroll: true });
});
