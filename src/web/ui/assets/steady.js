
// ---- The list stands still. Around each update, one row keeps its place on the screen: the anchor. ----
/* global $, $$, ROW, TICK_BOX, alertList, focusInSight, isRendered, notingChanges, uncoverFocus */
/* exported steadily */
const ANCHORS = 'li.a, .g, tr[data-a], .folded', BANNERS = '#standing, #lost, #failing', COUNTS = '#sum, #facets';
/** How much of an element has to be on the screen for it to count as visible. */
const VISIBLE_PX = 8;

const boxOf = el => el.getBoundingClientRect();

/** Returns the part of the screen between the bars that stick to its edges. */
function openArea() {
  const below = $$('.tabs, .selbar:not([hidden])').filter(el => getComputedStyle(el).position !== 'static');
  return {
    top: Math.max(0, ...$$('.bar, .fb, #lost').map(el => boxOf(el).bottom)),
    bottom: Math.min(innerHeight, ...below.map(el => boxOf(el).top)),
  };
}

const isWithin = (area, el) => isRendered(el) && boxOf(el).bottom > area.top + VISIBLE_PX && boxOf(el).top < area.bottom - VISIBLE_PX;

/** Returns the focused row if it is visible, else the one under the pointer, else a ticked or the first visible one. */
function chooseAnchor() {
  const area = openArea();
  // A head that sticks to the top stays there anyway, while its rows could move beneath it.
  const isUsable = row => row && isWithin(area, row) && (!row.matches('.g:not(.one), .folded') || isHeadInPlace(row));
  const isHeadInPlace = row => isWithin(area, $('summary', row)) && boxOf($('summary', row)).top - boxOf(row).top < VISIBLE_PX;

  const ticked = $$(TICK_BOX).filter(box => box.checked);
  const marked = [document.activeElement, $$('#alert-list :hover').at(-1), ...ticked].map(el => el?.closest(ANCHORS));
  const isWhole = row => boxOf(row).top >= area.top && isUsable(row);
  return marked.find(isUsable) ?? $$(ROW).find(isWhole) ?? $$(ROW).find(isUsable);
}

/** Runs `change`, after which the counts above the list are no lower. At the top, scrolling cannot make up for that. */
function holdingCounts(change) {
  const heights = $$(COUNTS).map(part => [part, boxOf(part).height]);
  const result = change();
  for (const [part, height] of heights) if (boxOf(part).height < height) part.style.minHeight = `${height}px`;
  return result;
}

/** Runs `change`, and scrolls so that the anchor is where it was. A focus that was in sight stays so. */
function keepingAnchor(anchor, change) {
  const bannersHeight = () => $$(BANNERS).reduce((sum, banner) => sum + boxOf(banner).height, 0);
  const isFocusVisible = () => alertList.contains(document.activeElement) && isWithin(openArea(), document.activeElement);
  const top = boxOf(anchor).top, banners = bannersHeight(), wasFocusVisible = isFocusVisible();
  const isAtTop = boxOf($('main')).top >= 0;

  // The browser would choose an anchor of its own.
  document.documentElement.style.overflowAnchor = 'none';
  const result = holdingCounts(change);

  // At the top, a new banner pushes the list down, because it has to be seen.
  const isPushed = isAtTop && bannersHeight() > banners + 1;
  const shift = Math.round(boxOf(anchor).top - top);
  if (shift && anchor.isConnected && !isPushed) scrollBy(0, shift);
  document.documentElement.style.overflowAnchor = '';

  if (wasFocusVisible && !isFocusVisible()) focusInSight(document.activeElement);
  return result;
}

/** Runs `change`, which the user has not asked for, so that it disturbs them least. Returns its result. */
function steadily(change) {
  const anchor = alertList && chooseAnchor();
  const result = notingChanges(anchor ? () => keepingAnchor(anchor, change) : change);
  uncoverFocus();
  return result;
}

// A phone also reports a new size when its address bar hides.
let heldWidth = innerWidth;
addEventListener('resize', () => {
  if (innerWidth !== heldWidth) for (const part of $$(COUNTS)) part.style.minHeight = '';
  heldWidth = innerWidth;
});
