
// ---- Wall screen: a sound and a browser notification for new critical alerts, and sizing the tiles to fit. ----
const alarm = $('#alarm');
let audio;

function beep() {
  // A suspended audio context would play the tones later, all at once.
  if (audio?.state !== 'running') return;
  [880, 660, 880].forEach((frequency, index) => {
    const start = audio.currentTime + index * 0.3;
    const tone = new OscillatorNode(audio, { frequency }), volume = new GainNode(audio);
    volume.gain.setValueAtTime(0.4, start).exponentialRampToValueAtTime(0.01, start + 0.28);
    tone.connect(volume).connect(audio.destination);
    tone.start(start);
    tone.stop(start + 0.28);
  });
}

function soundAlarm(text) {
  if (!alarm?.checked) return;
  beep();
  if (window.Notification?.permission !== 'granted') return;
  try {
    new Notification(text, { body: 'Carillon', tag: 'carillon', renotify: true }).onclick = () => window.focus();
  } catch { /* phones allow it only from a service worker */ }
}

/** Says what the browser blocks, so that nobody relies on an alarm that cannot come. */
function showAlarmState() {
  const blocked = [];
  if (audio?.state !== 'running') blocked.push('No sound until you click on this page.');
  if (!isSecureContext) blocked.push('Browser notifications need HTTPS.');
  else if (window.Notification?.permission !== 'granted') blocked.push('The browser has not allowed notifications.');
  $('#alarm-state').textContent = alarm.checked ? blocked.join(' ') : '';
  fitTiles();
}

async function startAudio() {
  if (!alarm.checked) return;
  audio ??= Object.assign(new AudioContext(), { onstatechange: showAlarmState });
  await audio.resume();
}

/**
 * The scale of the tiles in percent: the maximum, the usual minimum, and the minimum that makes critical alerts fit.
 */
const SCALE_MAX = 250, SCALE_USUAL_MIN = 80, SCALE_MIN = 43;

/** Updates the last child of `list`, which counts the alerts of the hidden tiles or lines. */
function countRest(list) {
  const items = [...list.children], more = items.pop();
  const left = items.reduce((sum, item) => item.hidden ? sum : sum - item.dataset.alerts, Number(list.dataset.total));
  more.hidden = !left;
  more.firstChild.textContent = `and ${left} more`;
}

/** Shows the first `count` lines in the order of `data-turn`, and the tiles that have a visible line. */
function showLines(tiles, count) {
  for (const line of $$('[data-turn]', tiles)) line.hidden = line.dataset.turn >= count;
  const worstHidden = Math.min(...$$('[data-turn][hidden]', tiles).map(line => line.dataset.rank));

  for (const list of $$('ul', tiles)) {
    list.parentElement.hidden = list.firstElementChild.hidden;
    // Show a single hidden line after all, because "and 1 more" would take a line too.
    const [last, ...others] = $$('[data-turn][hidden]', list);
    if (last && !others.length && last.dataset.rank <= worstHidden) last.hidden = false;
    countRest(list);
  }
  countRest(tiles);
}

/** Calls `apply` with the largest number from `least` to `most` at which the wall fits. */
function applyLargest(least, most, apply, fits) {
  while (least < most) {
    const middle = Math.ceil((least + most) / 2);
    apply(middle);
    if (fits()) least = middle;
    else most = middle - 1;
  }
  apply(least);
}

/** Makes every tile wide enough for the longest name. Returns that width in pixels. */
function widenTiles(tiles) {
  tiles.classList.add('measured');
  // Text does not scale exactly with its font.
  const width = 1.03 * Math.max(...$$('.tile', tiles).map(tile => tile.offsetWidth));
  tiles.classList.remove('measured');

  tiles.style.setProperty('--tile', width / parseFloat(getComputedStyle(tiles).fontSize) + 'em');
  return width;
}

/**
 * Fits the tiles to the screen, since nobody scrolls a wall screen. It takes the largest scale that fits, then hides
 * lines and tiles, and goes below the usual minimum only for critical alerts.
 */
function fitTiles() {
  const tiles = $('.tiles');
  if (!$('.tile', tiles)) return;

  const fits = () => $('main').getBoundingClientRect().bottom + scrollY < innerHeight + 0.5;
  const scale = percent => tiles.style.setProperty('--scale', percent / 100);
  const show = count => showLines(tiles, count);

  scale(100);
  show(Infinity);
  const widest = Math.floor(100 * tiles.offsetWidth / widenTiles(tiles));
  applyLargest(SCALE_USUAL_MIN, Math.min(widest, SCALE_MAX), scale, fits);
  if (fits()) return;

  const urgent = Math.max(1, tiles.dataset.urgent);
  show(urgent);
  applyLargest(SCALE_MIN, SCALE_USUAL_MIN, scale, fits);
  applyLargest(urgent, $$('[data-turn]', tiles).length, show, fits);
}

if (alarm) {
  addEventListener('resize', fitTiles);
  alarm.checked = store.get('carillonAlarm') === 'on';
  alarm.addEventListener('change', () => {
    store.set('carillonAlarm', alarm.checked ? 'on' : 'off');
    if (alarm.checked) {
      startAudio().then(beep);
      window.Notification?.requestPermission().then(showAlarmState);
    }
    showAlarmState();
  });
  document.addEventListener('click', startAudio);
  startAudio();
  showAlarmState();
}
