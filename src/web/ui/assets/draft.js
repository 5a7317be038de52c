
// ---- The state of the silence editor: its fields, and the markup of its matchers. The tab's history keeps it as a
// draft. A page takes it from there when it loads, and draws all else from it. ----
/* global $, $$, parse, tabStore */
/* exported addAnnotation, keepDraft, reopenForDraft, restoreDraft, offerScopes, drawFromFields */

/** The tab's storage has the id of the draft that was just sent, and a key for each one that was saved. */
const SENT = 'carillon-sent', SAVED = 'carillon-saved-';

const lineFields = line => ['n', 'o', 'v'].map(name => $(`[name=${name}]`, line));

/** Returns what the matchers in `box` silence: a text for each ticked line, or for each selected alert. */
function coverageOf(box) {
  const ticked = $$('.mrow', box).filter(line => $('[name=on]', line).checked);
  const lines = ticked.map(line => JSON.stringify(lineFields(line).map(field => field.value)));
  return [...lines, ...$$('[name=each]', box).map(field => field.value)].sort();
}

/** What the editor silenced as the server sent it. */
const firstCoverage = $('#matchers') && String(coverageOf($('#matchers')));

function putMatchers(source) {
  $('#matchers').replaceChildren(...source.childNodes);
  // Parsed apart from the page, their content becomes real fields.
  for (const part of $$('#matchers noscript')) part.remove();
}

/** Draws the parts of the editor that follow from its fields, except those that the preview brings. */
function drawFromFields(form) {
  const coverage = coverageOf($('#matchers')), scopes = $$('[data-scope]').map(({ content }) => coverageOf(content));
  const buttons = $$('.scopes a'), chosen = buttons.filter((_, index) => String(scopes[index]) === String(coverage));
  for (const button of buttons) button.setAttribute('aria-current', String(chosen.includes(button)));
  // Fewer lines than a scope's silence even more.
  const widened = buttons.findLast((_, index) => coverage.every(line => scopes[index].includes(line)));
  $('#wider b')?.replaceChildren((chosen[0] ?? widened)?.dataset.warning ?? '');

  const isFromSource = String(coverage) === firstCoverage || coverage.every(line => scopes.flat().includes(line));
  $('#source').classList.toggle('outdated', !isFromSource);
  for (const button of $$('[data-addrow], [data-add-annotation]')) button.hidden = false;

  const { author, me } = form.elements, own = $('#own-name').value;
  const isOtherName = 'new' in form.dataset && own && author.value && author.value !== own;
  $('#is-me').hidden = !me.checked && !isOtherName;
}

/** Makes each scope replace the matchers. Its link would load another form. */
function offerScopes(form) {
  $$('.scopes a').forEach((button, index) => button.addEventListener('click', event => {
    event.preventDefault();
    putMatchers($$('[data-scope]')[index].content.cloneNode(true));
    for (const type of ['input', 'change']) form.dispatchEvent(new Event(type));
    if (!form.elements.comment.value) form.elements.comment.focus();
  }));
}

/**
 * Keeps the state for Back, a reload and a restored tab. The address cannot stand for the matchers: after an error it
 * has none, and its alerts may have changed.
 */
function keepDraft(form) {
  let timer;
  function save(event) {
    clearTimeout(timer);
    const draft = String(new URLSearchParams(new FormData(form))), url = new URL(location.href);
    // The draft has the extended end. After Back from saving it, the parameter would extend the silence once more.
    url.searchParams.delete('extend');
    const sentAs = event?.type === 'submit' ? String(Date.now()) : '';
    tabStore.set(SENT, sentAs);
    history.replaceState({ draft, matchers: $('#matchers').innerHTML, sentAs }, '', url);
  }

  // The browser's own memory would lose added lines, and change fields behind the script's back.
  form.autocomplete = 'off';
  if ($('#errors')) save();
  form.addEventListener('input', () => {
    clearTimeout(timer);
    timer = setTimeout(save, 150);
  });
  for (const type of ['change', 'submit']) form.addEventListener(type, save);

  // A page from the browser's cache may be out of date, and WebKit resets its fields. So it is loaded anew.
  addEventListener('pagehide', ({ persisted }) => {
    clearTimeout(timer);
    form.hidden = persisted;
  });
  addEventListener('pageshow', ({ persisted }) => {
    if (persisted) location.reload();
  });
}

/** Whether the draft was sent, and the next page has confirmed it. */
const isDraftSaved = () => !!tabStore.get(SAVED + history.state.sentAs);

if ($('#done') && tabStore.get(SENT)) tabStore.set(SAVED + tabStore.get(SENT), '1');
tabStore.set(SENT, '');

function restoreLines(draft) {
  const columns = ['n', 'o', 'v'].map(name => draft.getAll(name));
  $$('#matchers .mrow').forEach((line, index) => {
    $('[name=on]', line).checked = draft.getAll('on').includes(String(index));
    lineFields(line).forEach((field, column) => { field.value = columns[column][index]; });
  });
}

const annotationRows = () => $$('.row2:has([name=an])');

/** Adds the fields of one more annotation, and returns their row. */
function addAnnotation() {
  const rows = annotationRows(), row = rows.at(-1).cloneNode(true);
  for (const field of $$('input', row)) {
    field.value = '';
    field.previousElementSibling.htmlFor = field.id = `${field.name}-${rows.length}`;
  }
  rows.at(-1).after(row);
  return row;
}

function restoreAnnotations(draft) {
  const [names, values] = ['an', 'av'].map(name => draft.getAll(name));
  while (annotationRows().length < values.length) addAnnotation();
  annotationRows().forEach((row, index) => {
    $('[name=an]', row).value = names[index] ?? '';
    $('[name=av]', row).value = values[index] ?? '';
  });
  if ([...names, ...values].some(Boolean)) annotationRows()[0].closest('details').open = true;
}

/** Loads the editor anew if the page that Back has led to does not fit its draft. Returns whether it does so. */
function reopenForDraft(form) {
  if (!history.state?.draft || $('#errors')) return false;
  const draft = new URLSearchParams(history.state.draft), url = new URL(location.href), { tz, version } = form.elements;
  const isReplaced = isDraftSaved() && draft.get('version') && !version.value;
  if (isReplaced && !url.searchParams.has('saved')) {
    // The server leads on to the silence that the edit has made, if there is one.
    url.searchParams.set('saved', '1');
    url.searchParams.set('back', draft.get('back'));
  } else if (draft.get('tz') !== tz.value && !url.searchParams.has('tz')) {
    // The draft's times are in the zone in which they were typed.
    url.searchParams.set('tz', draft.get('tz'));
  } else {
    return false;
  }
  history.replaceState(history.state, '', url);
  form.hidden = true;
  location.reload();
  return true;
}

/**
 * Puts back what `keepDraft` has kept, and returns whether there was anything. With the old `version`, the server
 * notices if the silence has changed since.
 */
function restoreDraft(form) {
  if (!history.state?.matchers || $('#errors')) return false;
  const draft = new URLSearchParams(history.state.draft), version = form.elements.version.value;
  // After Back from a saved edit, the page shows that edit, and the old version would make it a conflict with itself.
  if (isDraftSaved() && version && version !== draft.get('version')) return false;

  putMatchers(parse(history.state.matchers));
  restoreLines(draft);
  restoreAnnotations(draft);
  for (const box of $$('[name=d], [name=repeat], [name=sure], [name=me]', form)) box.checked = draft.get(box.name) === box.value;
  for (const field of ['back', 'version', 'comment', 'author', 'for', 'sa', 'ea'].map(name => form.elements[name])) {
    if (field && draft.has(field.name)) field.value = draft.get(field.name);
  }
  return true;
}
