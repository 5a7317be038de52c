
// ---- Clicks that may have been aimed at something else. One that was meant for the page before changes nothing. One on
// a button that an update has moved or changed leads to a page that asks first (see changes/sight.rs). ----
/* global $, $$, say */
/* exported notingChanges */
/** A click within SETTLE_MS of loading may be the second half of a double click, unless the mouse has moved by AIM_PX. */
const SETTLE_MS = 1000, AIM_PX = 10;
/** A button that has moved by more than MOVE_PX asks for confirmation, for REACTION_MS and until the pointer moves. */
const MOVE_PX = 4, REACTION_MS = 2000;
/** When the page appeared, where the mouse was then, whether it has left that place, and when it last moved. */
let appearedAt = performance.now(), mouseStart, hasAimed = false, pointedAt = 0;
/** By the place of each set of buttons: when an update last moved it, and whether one has changed it. */
const movedAt = new Map(), changedPlaces = new Set();

/** Returns a key for the part of a row or group that contains `el`. It outlasts the replacement of that part. */
const placeOf = el => [el.closest('.g')?.dataset.g, el.closest('[data-a]')?.dataset.a, !el.closest('.a-body')].join();

/** Runs `change`, and records which buttons it has moved or changed. */
function notingChanges(change) {
  const top = el => (el.checkVisibility?.() ?? true) ? el.getBoundingClientRect().top : NaN;
  const measure = () => new Map($$('.actions').map(el => [placeOf(el), { top: top(el), text: el.textContent }]));
  const before = measure(), result = change();
  for (const [place, now] of measure()) {
    const was = before.get(place) ?? now;
    if (Math.abs(now.top - was.top) > MOVE_PX) movedAt.set(place, performance.now());
    if (now.text !== was.text) changedPlaces.add(place);
  }
  return result;
}

/**
 * Whether the user may have aimed at what was in the button's place before. That is never so for a key press, because
 * the focus moves with the button.
 */
function hasJustMoved(button, click) {
  const at = movedAt.get(placeOf(button));
  if (at === undefined || !click.detail) return false;
  return performance.now() - at < REACTION_MS || (click.pointerType !== 'touch' && pointedAt < at);
}

/** Whether the row is on the screen: not closed, folded, scrolled away or covered. */
function isInSight(row) {
  const box = row && $('.mark', row)?.getBoundingClientRect();
  return !!box && row.contains(document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2));
}

/** Decides whether a click in the list needs a confirmation page, and then names the button `ask`. */
function decideQuestion(button, click) {
  const rows = button.dataset.rows?.split('.').map(id => $(`[data-a="${id}"]`, button.closest('.g'))) ?? [];
  const hasChanged = changedPlaces.has(placeOf(button)) || button.closest('[data-changed]');
  button.name = rows.every(isInSight) && !hasChanged && !hasJustMoved(button, click) ? '' : 'ask';
}

/** How long the page says that it has ignored a click. */
const NOTICE_MS = 5000;
let noticeTimer;

/** Ignores a click that came with the page, and says so. Returns whether it did. */
function guardEarlyClick(click) {
  const isEarly = click.detail > 0 && !hasAimed && click.timeStamp - appearedAt < SETTLE_MS, notice = $('#early');
  notice.hidden = !isEarly;
  if (!isEarly) return false;

  click.preventDefault();
  click.stopPropagation();
  say(notice.textContent);
  clearTimeout(noticeTimer);
  noticeTimer = setTimeout(() => { notice.hidden = true; }, NOTICE_MS);
  return true;
}

function followPointer(event) {
  if (event.type === 'pointermove' && (event.movementX || event.movementY)) pointedAt = performance.now();
  if (event.pointerType !== 'mouse') return;
  mouseStart ??= event;
  hasAimed ||= Math.hypot(event.clientX - mouseStart.clientX, event.clientY - mouseStart.clientY) > AIM_PX;
}

// A mouse that rests on the new page causes only `pointerover`, if anything.
for (const type of ['pointerover', 'pointermove']) document.addEventListener(type, followPointer);
addEventListener('pageshow', ({ persisted }) => {
  appearedAt = performance.now();
  if (persisted) [mouseStart, hasAimed] = [null, false];
});
// It captures, so that an ignored click does not reach a scope.
document.addEventListener('click', click => {
  const button = click.target.closest('button'), posts = button?.type === 'submit' && button.form?.method === 'post';
  if (!posts && !click.target.closest('.scopes a')) return;
  if (!guardEarlyClick(click) && button?.closest('#alert-list .actions')) decideQuestion(button, click);
}, true);
