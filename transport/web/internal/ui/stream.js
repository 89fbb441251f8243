// The stream of pages: about one per second, while the tab is visible.
import { request, Refused } from './api.js';

const PAUSE_MIN = 1000;
const PAUSE_MAX = 10000;
// The stream counts as silent after this many missed heartbeats.
const BEATS_MISSED = 3;
// A busy browser can run a timer before it reads what has arrived meanwhile.
const SETTLE = 200;
// After this much silence, the stream is opened again.
const SILENCE_MAX = 30000;

export class Stream {
  #listener;
  #path = '';
  #abort = null; // aborts the current connection, or the backoff after it
  #heartbeat = SILENCE_MAX / BEATS_MISSED; // until a page states it
  #watchdog = 0; // it outlasts connections, or choosing another lock would hide the silence
  #silent = false;

  /** heardAt is the reading of performance.now() at the last page or heartbeat. */
  heardAt = 0;

  /**
   * listener needs page(page), which implies that the stream is live, and state(name, reason). name
   * is live, silent, lost, paused or refused.
   */
  constructor(listener) {
    this.#listener = listener;
    document.addEventListener('visibilitychange', () => this.open(this.#path));
  }

  /** open switches the stream to a path. */
  open(path) {
    this.#path = path;
    this.#abort?.abort();
    if (document.hidden) {
      this.#end('paused');
      return;
    }
    this.#abort = new AbortController();
    this.#run(path, this.#abort.signal);
  }

  async #run(path, signal) {
    for (let pause = PAUSE_MIN; !signal.aborted; pause = Math.min(2 * pause, PAUSE_MAX)) {
      try {
        await this.#read(path, signal, () => { pause = PAUSE_MIN / 2; });
      } catch (error) {
        if (signal.aborted) return;
        if (error instanceof Refused && (error.status === 401 || error.status === 403)) {
          this.#end('refused', error.message);
          return;
        }
      }
      if (signal.aborted) return;
      this.#end('lost');
      await sleep(pause * (0.75 + Math.random() / 2), signal); // jitter
    }
  }

  /** end reports that nothing more will arrive on this connection. */
  #end(name, reason) {
    clearTimeout(this.#watchdog);
    this.#listener.state(name, reason);
  }

  /** heard records a page or a heartbeat, and returns whether that ends a silence. */
  #heard() {
    const wasSilent = this.#silent;
    [this.heardAt, this.#silent] = [performance.now(), false];
    clearTimeout(this.#watchdog);
    const report = () => {
      this.#silent = true;
      this.#listener.state('silent');
    };
    this.#watchdog = setTimeout(() => { this.#watchdog = setTimeout(report, SETTLE); }, BEATS_MISSED * this.#heartbeat - SETTLE);
    return wasSilent;
  }

  /** show logs rendering errors, so that they are not mistaken for connection errors. */
  #show(page) {
    try {
      this.#listener.page(page);
    } catch (error) {
      reportError(error);
    }
  }

  /** read returns when the node ends the stream, and throws when it breaks. */
  async #read(path, signal, alive) {
    const silence = new AbortController();
    let timer = 0;
    const resetTimeout = () => {
      clearTimeout(timer);
      timer = setTimeout(() => silence.abort(), SILENCE_MAX);
    };
    const stop = () => silence.abort();
    signal.addEventListener('abort', stop);
    try {
      resetTimeout();
      const response = await request(path, { headers: { Accept: 'text/event-stream' }, signal: silence.signal });
      const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
      for (let rest = ''; ;) {
        const { value, done } = await reader.read();
        if (done) return;
        resetTimeout();
        const messages = (rest + value).split('\n\n');
        rest = messages.pop();
        const last = messages.findLast((message) => message.startsWith('data: ')); // skip outdated pages
        if (signal.aborted) return;
        if (last) {
          const page = JSON.parse(last.slice(6));
          this.#heartbeat = page.heartbeat_ms;
          alive();
          this.#heard();
          this.#show(page);
        } else if (messages.length > 0 && this.#heard()) {
          this.#listener.state('live');
        }
      }
    } finally {
      clearTimeout(timer);
      signal.removeEventListener('abort', stop);
      silence.abort();
    }
  }
}

function sleep(ms, signal) {
  return new Promise((resolve) => {
    const timer = setTimeout(end, ms);
    signal.addEventListener('abort', end);
    function end() {
      clearTimeout(timer);
      signal.removeEventListener('abort', end);
      resolve();
    }
  });
}
