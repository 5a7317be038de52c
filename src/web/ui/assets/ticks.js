
// ---- Ticked alerts and silences. The ticks survive paging, filters and updates, so their bar counts those that the list
// does not show. ----
/* global $, $$, ROW, at, fragment, steadily, tabStore */
const selbar = $('.selbar'), TICKS = 'carillon-ticks' + location.pathname, TICKS_MAX = 200;
const TICK_BOX = '.pick input, .c-pick input';

/** The number of ids in one request. Proxies take URLs of about 8 kB. */
const ASKED_MAX = 100;

/** Returns a map from each ticked id to the start of its alert, which is empty for a silence. */
const storedTicks = () => new Map(JSON.parse(tabStore.get(TICKS) || '[]'));
const isRendered = el => el.checkVisibility?.() ?? !!el.offsetParent;
const ticksInSight = () => new Set($$(TICK_BOX).filter(box => box.checked && isRendered(box)).map(box => box.value));

function storeTicks(ticks) {
  tabStore.set(TICKS, JSON.stringify([...ticks].slice(-TICKS_MAX)));
  drawTicks();
}

function drawTicks() {
  if (!selbar) return;
  const ticks = storedTicks();
  for (const box of $$(TICK_BOX)) box.checked = ticks.has(box.value);

  const others = ticks.size - ticksInSight().size;
  selbar.hidden = !ticks.size;
  $('#nsel').textContent = `${ticks.size} selected` + (others ? `, ${others} not shown here` : '');
}

/** Drops the ticks whose alert or silence has ended, on this page or any other (see alerts/ticks.rs). */
async function dropEndedTicks() {
  const all = selbar ? [...storedTicks()] : [];
  while (all.length) {
    const asked = new Map(all.splice(0, ASKED_MAX)), url = at('ui/live');
    for (const id of asked.keys()) url.searchParams.append('ticked', id);
    // After a failure, the next update asks again.
    const current = await fragment(url).then(page => $('#current', page), () => null);
    if (!current) return;

    const starts = new Map($$('data', current).map(item => [item.value, $('time', item)?.dateTime ?? '']));
    const hasEnded = ([id, start]) => asked.get(id) === start && (!starts.has(id) || starts.get(id) > start);
    const ticks = [...storedTicks()];
    if (ticks.some(hasEnded)) steadily(() => storeTicks(ticks.filter(tick => !hasEnded(tick))));
  }
}

function setUpTicks(form) {
  form.addEventListener('change', ({ target }) => {
    if (!target.matches(TICK_BOX)) return;
    const ticks = storedTicks();
    if (target.checked) ticks.set(target.value, target.closest(ROW)?.querySelector('.since time, .c-since time').dateTime ?? '');
    else ticks.delete(target.value);
    storeTicks(ticks);
  });
  form.addEventListener('reset', () => storeTicks([]));
  form.addEventListener('formdata', ({ formData }) => {
    const name = $(TICK_BOX)?.name ?? 'pick';
    formData.delete(name);
    for (const id of storedTicks().keys()) formData.append(name, id);
    tabStore.set(TICKS, '');
  });
  form.addEventListener('toggle', drawTicks, true);
  addEventListener('pageshow', () => {
    drawTicks();
    dropEndedTicks();
  });
  drawTicks();
}

if (selbar) setUpTicks(selbar.closest('form'));
