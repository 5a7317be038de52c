
// The script of the silence editor, of a filter chip that is edited, and of the confirmation after a change. It is
// appended to script.js, whose helpers it uses.

function dropFromAddress(...names) {
  const url = new URL(location.href);
  for (const name of names) url.searchParams.delete(name);
  history.replaceState(history.state, '', url);
}

// Reloads the editor in the browser's time zone. If the editor is the first page that this browser opens, the server
// did not know the zone and used UTC.
function reopenInOwnZone(form) {
  const url = new URL(location.href), { tz, back, comment } = form.elements;
  if (url.searchParams.has('tz')) {
    // Keep `tz` only if the URL has the form's times. Any other URL may be passed on to somebody in another zone.
    if (!url.searchParams.has('ea')) dropFromAddress('tz');
    return;
  }
  const hasInput = $('#errors') || comment.value !== comment.defaultValue;
  if (tz.value === zone || cookie('carillon_zone') || hasInput) return;
  url.searchParams.set('tz', zone);
  url.searchParams.set('back', back.value);
  location.replace(url);
}

// Fills in the last author, and offers the last comment. The comment is not filled in, because a wrong reason is worse
// than none.
function offerLastValues(form) {
  const { comment, author } = form.elements, offer = $('#last-comment'), last = store.get('carillonComment');
  // Alertmanager's pages use the same key.
  author.value ||= store.get('defaultCreator') || '';
  offer.hidden = !last || !!comment.value;
  offer.textContent = `As last time: ${last}`;
  offer.addEventListener('click', () => {
    comment.value = last;
    comment.focus();
    comment.dispatchEvent(new Event('input', { bubbles: true }));
  });
  form.addEventListener('submit', () => {
    store.set('carillonComment', comment.value);
    if (author.value !== author.defaultValue && (!$('#own-name').value || form.elements.me.checked)) store.set('defaultCreator', author.value);
  });
}

function showPreview(preview) {
  const copyInto = (target, source) => $(target).replaceChildren(...$(source, preview).cloneNode(true).childNodes);
  if ($('#pl-more')?.open) $('#pl-more', preview)?.setAttribute('open', '');
  $('#preview').replaceWith(preview);
  $('#ed').dispatchEvent(new CustomEvent('previewed', { detail: preview.dataset }));
  copyInto('#pn2', '#pn');
  copyInto('#es', '[data-end-short]');
  copyInto('#endsay', '[data-end]');
  $('#sure').hidden = !('wide' in preview.dataset);
  const effects = $$('[data-effects] li', preview);
  $$('.mrow .w').forEach((cell, index) => { cell.textContent = effects[index]?.textContent || ''; });
}

// Requests the preview 100 ms after the last input, when the counts in the header change, and once a minute.
function keepPreviewCurrent(form) {
  let timer, latest = 0;
  addEventListener('outdated', update);
  async function update() {
    const request = ++latest, url = new URL(form.dataset.preview, location.href), fields = new FormData(form);
    // A comment matters only if it begins an acknowledgement or a schedule.
    fields.set('comment', /^\s*(ACK|EVERY)!.{0,200}/s.exec(fields.get('comment'))?.[0] || '');
    for (const name of ['back', 'author', 'an', 'av']) fields.delete(name);
    for (const [name, value] of fields) url.searchParams.append(name, value);
    const showStatus = text => { if (request === latest) $('#pn2').textContent = text; };
    const slow = setTimeout(showStatus, 400, 'Loading');
    try {
      const preview = $('#preview', await fragment(url));
      if (!preview) throw new Error('not a preview');
      if (request === latest) showPreview(preview);
    } catch {
      showStatus('No answer: the preview is old');
    }
    clearTimeout(slow);
  }
  function schedule() {
    // A response that is on its way describes the form before this input.
    latest++;
    $('#preview').ariaBusy = 'true';
    clearTimeout(timer);
    timer = setTimeout(update, 100);
  }
  form.addEventListener('input', schedule);
}

function showLine(line) {
  const [name, operator, value] = lineFields(line).map(field => field.value);
  $('.lb .l', line).textContent = !name && !value ? 'new line' : name + operator + (value && value === value.trim() ? value : `"${value}"`);
}

// Editing a matcher line ticks it, and editing the end selects the duration "exact".
function selectEditedField({ target }) {
  if (target.matches('#ea')) $('[name=d][value=x]').checked = true;
  if (!target.matches('[name=n], [name=o], [name=v]')) return;
  const line = target.closest('.mrow');
  showLine(line);
  $('[name=on]', line).checked = true;
  target.removeAttribute('aria-invalid');
}

// Unticks the lines that exclude further labels when `alertname` is unticked, and ticks them again with it. Alerts of
// other names have other labels.
function widenWithName(form) {
  const field = (box, name) => $(`[name=${name}]`, box.closest('.mrow')).value;
  let dropped = [];
  function follow({ target }) {
    const exact = $('[data-exact]', form);
    if (!exact) return;
    const boxes = $$('[name=on]', form), names = boxes.filter(box => field(box, 'n') === 'alertname');
    exact.disabled = names.length > 0 && !names.some(box => box.checked);
    const isNameEdited = target?.matches('[name=o], [name=v]') && field(target, 'n') === 'alertname';
    if ((exact.disabled || isNameEdited) && exact.checked) {
      dropped = boxes.filter(box => box.checked && (box === exact || field(box, 'o') + field(box, 'v') === '='));
      for (const box of dropped) box.checked = false;
    } else if (!exact.disabled) {
      if (names.includes(target)) for (const box of dropped) box.checked = true;
      dropped = [];
    }
  }
  form.addEventListener('input', follow);
  follow({});
}

// Suggests the label names and values of the current alerts, in a <datalist>.
function suggestLabels(form) {
  const list = make('datalist', { id: 'labels' });
  let timer, latest = 0;
  form.append(list);
  async function offer(field) {
    const request = ++latest, url = at('ui/suggest');
    url.searchParams.set('q', field.value);
    if (field.name === 'n') url.searchParams.set('what', 'label');
    else url.searchParams.set('values', $('[name=n]', field.closest('.mrow')).value || ' ');
    const found = await fragment(url).catch(() => null);
    if (found && request === latest) list.replaceChildren(...$$('li', found).map(li => make('option', { value: li.dataset.filter })));
  }
  for (const type of ['focusin', 'input']) {
    form.addEventListener(type, ({ target }) => {
      if (!target.matches('.mrow :is([name=n], [name=v])')) return;
      if (type === 'focusin') list.replaceChildren();
      target.setAttribute('list', list.id);
      clearTimeout(timer);
      timer = setTimeout(offer, 60, target);
    });
  }
}

// Makes a typed duration and the radio buttons exclude each other. Emptying the field selects the last button again.
function keepOneLength(form) {
  const typed = $('#for');
  let button = $('[name=d][value=x]');
  form.addEventListener('input', ({ target }) => {
    if (target.matches('#ea, [name=d]')) typed.value = '';
    if (target !== typed) return;
    button = $('[name=d]:checked') ?? button;
    button.checked = !typed.value.trim();
  });
}

// Updates the end from the start and the last chosen duration. An end that was typed or came with the form is `own`: it
// does not follow the start, and comes back when "exact" is chosen again.
function keepEndCurrent(form) {
  const { sa: start, ea: end } = form.elements;
  let length = $('[name=d]:checked')?.dataset ?? {}, computed = $('[name=d][value=x]').checked ? null : end.value;
  let own = computed === null ? end.value : null;
  // Only the server parses a typed duration. `before` keeps the earlier end, to restore it when the field is emptied.
  let before = null;
  form.addEventListener('previewed', ({ detail }) => {
    if (!detail.endField) return;
    if (!$('#for').value.trim()) {
      // The server also finds the first 08:00 after the start.
      if (end.value === computed && $('[name=d]:checked')?.dataset.ends) end.value = computed = detail.endField;
      return;
    }
    before ??= { value: end.value, computed, length };
    end.value = computed = detail.endField;
    length = {};
  });
  form.addEventListener('input', ({ target }) => {
    if ($('#for').value.trim()) return;
    if (before && target.matches('#for')) ({ value: end.value, computed, length } = before);
    before = null;
  });
  form.addEventListener('input', ({ target }) => {
    if (target === end) own = end.value;
    if (own !== null && target.matches('[name=d][value=x]')) end.value = own;
    if (own !== null && target.matches('#ea, [name=d]')) computed = target.dataset.ends ? end.value : null;
    if (end.value !== computed || !target.matches('#sa, [name=d]')) return;
    if (target.dataset.ends) length = target.dataset;
    if (!length.ends) return;
    // Both fields are in the page's zone, which need not be the browser's, so they are read as UTC.
    const fromStart = Number(length.minutes) && start?.valueAsNumber + length.minutes * 60000;
    end.valueAsNumber = Math.max(fromStart || 0, Date.parse(length.ends + 'Z'));
    computed = end.value;
  });
}

function addMatcherLine() {
  const lines = $$('#rows .mrow'), line = lines[0].cloneNode(true), id = `m-${lines.length}`;
  $('[data-escaped]', line)?.remove();
  $('[name=on]', line).removeAttribute('data-exact');
  for (const field of $$('.f input', line)) {
    field.value = '';
    field.removeAttribute('aria-invalid');
  }
  Object.assign($('[name=on]', line), { id, value: lines.length, checked: true, disabled: false });
  $('.lb', line).htmlFor = id;
  $('.lb .l', line).textContent = 'new line';
  $('.w', line).textContent = '';
  $('summary', line).setAttribute('aria-label', 'Edit new line');
  $('[name=v]', line).setAttribute('aria-label', 'Value of new line');
  $('[name=o]', line).value = '=';
  $('details', line).open = true;
  $('#rows').append(line);
  return line;
}

function setUpEditor(form) {
  if (reopenForDraft(form)) return;
  const isRestored = restoreDraft(form);
  if (!isRestored) reopenInOwnZone(form);
  else if (!new URLSearchParams(location.search).has('ea')) dropFromAddress('tz');
  if ('new' in form.dataset) offerLastValues(form);
  form.addEventListener('input', selectEditedField);
  widenWithName(form);
  keepOneLength(form);
  keepEndCurrent(form);
  offerScopes(form);
  form.addEventListener('input', () => drawFromFields(form));
  drawFromFields(form);
  keepPreviewCurrent(form);
  suggestLabels(form);
  form.addEventListener('click', ({ target }) => {
    if (target.matches('[data-add-annotation]')) $('[name=an]', addAnnotation()).focus();
    if (!target.matches('[data-addrow]')) return;
    $('[name=n]', addMatcherLine()).focus();
    for (const type of ['input', 'change']) form.dispatchEvent(new Event(type));
  });
  keepDraft(form);
  if (isRestored) form.dispatchEvent(new Event('input'));
}

// Ignores further clicks on a button while its first is unanswered. The server recognizes a repeated form too, but not
// after a live update has renewed the button, nor a test that another node is sending.
function ignoreRepeatedClicks(form) {
  const WAIT_MS = 30000, clickedAt = new Map();
  form.addEventListener('submit', event => {
    const { formAction, value } = event.submitter, url = new URL(formAction);
    url.searchParams.delete('was');
    const button = url + value;
    if (event.timeStamp - clickedAt.get(button) < WAIT_MS) event.preventDefault();
    else clickedAt.set(button, event.timeStamp);
  });
  addEventListener('pageshow', () => clickedAt.clear());
}

if ($('#ed')) setUpEditor($('#ed'));
if ($('#act')) ignoreRepeatedClicks($('#act'));
// When a chip is edited, its term arrives in the filter's field, which then gets the focus.
if (q?.defaultValue) {
  dropFromAddress('edit');
  q.focus();
  q.setSelectionRange(q.value.length, q.value.length);
}
// A reload or a copied link must not repeat the confirmation and its Undo.
if ($('#done')) dropFromAddress('done', 'id', 'count', 'was');
