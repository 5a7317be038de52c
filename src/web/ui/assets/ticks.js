
// ---- Ticked alerts and silences. The ticks survive paging, filters and updates, so their bar counts those that the list
// does not show. ----
/* global $, $$ */
const selbar = $('.selbar'), TICKS = 'carillon-picks' + location.pathname, TICKS_MAX = 200;
const TICK_BOX = '.pick input, .c-pick input';

const storedTicks = () => new Set(JSON.parse(sessionStorage.getItem(TICKS) || '[]'));
const isRendered = el => el.checkVisibility?.() ?? !!el.offsetParent;
const ticksInSight = () => new Set($$(TICK_BOX).filter(box => box.checked && isRendered(box)).map(box => box.value));

function storeTicks(ticks) {
  sessionStorage.setItem(TICKS, JSON.stringify([...ticks].slice(-TICKS_MAX)));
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

/** Returns the ids of the silences whose end this page confirms (see changes/done.rs). */
function endedSilences() {
  const query = new URLSearchParams(location.search);
  return query.get('done') === 'expired' ? query.getAll('was').map(was => was.replace(/(\.[^.]*){2}$/, '')) : [];
}

function setUpTicks(form) {
  form.addEventListener('change', ({ target }) => {
    if (!target.matches(TICK_BOX)) return;
    const ticks = storedTicks();
    if (target.checked) ticks.add(target.value);
    else ticks.delete(target.value);
    storeTicks(ticks);
  });
  form.addEventListener('reset', () => storeTicks([]));
  form.addEventListener('formdata', ({ formData }) => {
    const name = $(TICK_BOX)?.name ?? 'pick';
    formData.delete(name);
    for (const id of storedTicks()) formData.append(name, id);
    sessionStorage.removeItem(TICKS);
  });
  form.addEventListener('toggle', drawTicks, true);
  addEventListener('pageshow', drawTicks);

  const ended = endedSilences();
  storeTicks([...storedTicks()].filter(id => !ended.includes(id)));
}

if (selbar) setUpTicks(selbar.closest('form'));
