
// ---- Wall screen: a sound and a browser notification for new critical alerts, and room for all of them. ----
const alarm = $('#alarm');
let audio;

function beep() {
  // A suspended context would play the tones later, all at once.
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
}

async function startAudio() {
  if (!alarm.checked) return;
  audio ??= Object.assign(new AudioContext(), { onstatechange: showAlarmState });
  await audio.resume();
}

/** Nobody scrolls a wall screen, so its tiles shrink until each critical alert is in sight. */
function fitTiles() {
  const tiles = $('.tiles'), isCut = () => $$('.tile.r0 .crit').some(mark => mark.getBoundingClientRect().bottom + scrollY > innerHeight - 40);
  tiles.dataset.shrunk = 0;
  while (innerWidth >= 1100 && tiles.dataset.shrunk < 4 && isCut()) tiles.dataset.shrunk++;
}

if (alarm) {
  fitTiles();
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
