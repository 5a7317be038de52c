
// ---- Keeps the list from moving when an update shortens a text. ----
/* global $, $$ */
/* exported holdingStill, dropNewLabels */
/** The parts whose texts come and go with other alerts. A group of one is replaced with its head. */
const HELD = '#sum, #facets, .g.one, .g:not(.one) > details > summary';

/** Runs `change`, after which no part is lower than before. If the counts above the list grow, they grow upwards. */
function holdingStill(change) {
  const heightOf = part => part.getBoundingClientRect().height;
  const countsHeight = () => $$('#sum, .list-head').reduce((sum, part) => sum + heightOf(part), 0);
  const heights = $$(HELD).map(part => [part, heightOf(part)]), counts = countsHeight();
  change();

  const shrunk = heights.filter(([part, height]) => heightOf(part) < height);
  for (const [part, height] of shrunk) part.style.minHeight = `${height}px`;

  // On a scrolled page, most browsers do this themselves.
  const isAnchored = scrollY > 0 && CSS.supports('overflow-anchor', 'auto'), growth = countsHeight() - counts;
  if (growth > 0 && !isAnchored) scrollBy(0, growth);
}

/** Removes the labels from the head `next` that `old` lacks. The fewer alerts are left, the more labels they share. */
function dropNewLabels(old, next) {
  const shown = $$('.t > *', old).map(label => label.textContent), labels = $('.t', next);
  labels.replaceChildren(...[...labels.children].filter(label => shown.includes(label.textContent)).flatMap(label => [label, ' ']));
}

const releaseHeight = part => part?.style.removeProperty('min-height');

// A phone also reports a new size when its address bar hides.
let heldWidth = innerWidth;
addEventListener('resize', () => {
  if (innerWidth !== heldWidth) $$(HELD).forEach(releaseHeight);
  heldWidth = innerWidth;
});
// Not on `toggle`, which an update causes too.
document.addEventListener('click', ({ target }) => {
  if (target.closest('[data-fold]')) $$('.g.one').forEach(releaseHeight);
  else releaseHeight(target.closest('summary')?.closest(HELD));
});
