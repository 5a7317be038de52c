
// ---- Forms over plain HTTP, behind a proxy that hides the browser's host from the server. The server cannot tell such
// a form from another site's, so the script sends it, with a header that only this origin can set (csrf.rs). ----
let isSending = false;

/** Shows a response that is a page (a form with its errors, a test's result), as the browser would. */
function replacePage(url, html) {
  dispatchEvent(new Event('pagehide'));
  history.replaceState(null, '', url);
  document.open();
  document.write(html);
  document.close();
  // A module runs only once for each URL, so import this script again under a new one.
  return import(import.meta.url.split('#')[0] + '#' + Date.now());
}

async function sendForm(form, button) {
  const action = button?.hasAttribute('formaction') ? button.formAction : form.action;
  const body = new URLSearchParams(new FormData(form));
  if (button?.name) body.append(button.name, button.value);
  const answer = await fetch(action, { method: 'POST', body, headers: { 'X-Carillon-Form': '1' } });
  if (answer.redirected) return location.assign(answer.url);
  const text = await answer.text();
  if (answer.headers.get('Content-Type')?.startsWith('text/html')) await replacePage(answer.url, text);
  else alert(text);
}

if (!isSecureContext && !document.body.dataset.hosts.split(' ').includes(location.host)) {
  addEventListener('submit', async event => {
    if (event.defaultPrevented || (event.submitter?.formMethod || event.target.method) !== 'post') return;
    event.preventDefault();
    if (isSending) return;
    isSending = true;
    await sendForm(event.target, event.submitter).catch(() => alert('The server did not answer. Check whether the change was made.'));
    isSending = false;
  });
}
