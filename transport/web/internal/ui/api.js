// Requests to this node. The auth token is stored per tab, and is sent only in a header.

const KEY = 'lockd auth-token';

export const authToken = {
  given: () => sessionStorage.getItem(KEY) !== null,
  set: (value) => sessionStorage.setItem(KEY, value),
  forget: () => sessionStorage.removeItem(KEY),
};

/** A Refused is an error response, with its HTTP status. */
export class Refused extends Error {
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

/** request returns the response if it is successful. Paths are relative to the page. */
export async function request(path, { headers = {}, ...options } = {}) {
  const held = sessionStorage.getItem(KEY);
  if (/[^ -~]/.test(held ?? '')) { // fetch would fail as if there were no connection
    throw new Refused(401, 'The auth token has a character that does not belong in one, such as a curly quote or an invisible space.');
  }
  if (held !== null) headers.Authorization = `Bearer ${held}`;
  const response = await fetch(path, { ...options, headers, cache: 'no-store', redirect: 'error' });
  if (response.ok) return response;
  const body = await response.json().catch(() => ({}));
  throw new Refused(response.status, body.error || `HTTP status ${response.status}`);
}

/** segment encodes a name for a path. A browser would drop "." and "..": see withoutDotMark in route.go. */
export const segment = (name) => (name === '.' || name === '..' ? '%FF' : '') + encodeURIComponent(name);

/** change sends a POST request and returns the decoded response. */
export async function change(path, body) {
  const response = await request(path, {
    method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body),
  });
  return response.json();
}
