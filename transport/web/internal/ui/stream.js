// The stream of pages: about one per second, while the tab is visible.
import { request, Refused } from './api.js';

const PAUSE_MIN = 1000;
const PAUSE_MAX = 30000;
// The node sends a heartbeat every 10 seconds.
const SILENCE_MAX = 30000;

export class Stream {
  #listener;
  #path = '';
  #abort = null; // aborts the current connection, or the backoff after it

  /** listener needs page(page) and state(name, reason); name is live, lost, paused or refused. */
  constructor(listener) {
    this.#listener = listener;
    document.addEventListener('visibilitychange', () => this.open(this.#path));
  }

  /** open switches the stream to a path. */
  open(path) {
    this.#path = path;
    this.#abort?.abort();
    if (document.hidden) {
      this.#listener.state('paused');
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
          this.#listener.state('refused', error.message);
          return;
        }
      }
      if (signal.aborted) return;
      this.#listener.state('lost');
      await sleep(pause * (0.75 + Math.random() / 2), signal); // jitter
    }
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
        if (last && !signal.aborted) {
          alive();
          this.#listener.state('live');
          this.#show(JSON.parse(last.slice(6)));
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
