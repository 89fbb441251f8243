import { readFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';

const parse = text => { try { return JSON.parse(text); } catch { return null; } };

// connect calls upgraded with the ID of the node's cluster, if any, and then receive with each
// message. Every failure becomes an "error" event, whose status is "retry" unless the node would
// fail again.
export function connect(config, { host, port }, upgraded, receive) {
  let stream, rest = '';
  const fail = (status, error) => receive({ event: 'error', status, error });
  const broken = ({ code, message }) =>
    fail(stream.socket?.authorizationError || /^ERR_(SSL|TLS)_|^EPROTO$/.test(code) ? 'tls' : 'retry', message || code);
  const refused = (code, body) => (code === 404 ? fail('unsupported', 'the node is too old for this client: upgrade it')
    : fail(code === 429 || code >= 500 ? 'retry' : body?.code ?? 'forbidden', body?.error ?? `HTTP status ${code}`));
  const read = chunk => {
    const lines = (rest + chunk).split('\n');
    rest = lines.pop();
    for (const line of lines) receive(parse(line) ?? { event: 'error', status: 'retry', error: 'malformed response' });
  };
  try { // credentials are read for each connection, so that they can be rotated
    const [ca, cert, key, token] = ['ca', 'cert', 'key', 'tokenFile'].map(f => config[f] && readFileSync(config[f]));
    const headers = { Connection: 'Upgrade', Upgrade: 'lockd' }, tls = { ca, cert, key, rejectUnauthorized: true };
    if (token) headers.Authorization = `Bearer ${token.toString().trim()}`;
    stream = (config.tls ? https : http).get({ host, port, path: '/v1/stream', headers, agent: false, ...tls });
  } catch (error) { queueMicrotask(() => fail('invalid', error.message)); }
  stream?.on('socket', socket => socket.unref()).on('error', broken).on('response', response => {
    response.take(16).toArray().then(chunks => refused(response.statusCode, parse(chunks.join(''))), broken);
  }).on('upgrade', (response, socket) => { // the node sends nothing before open
    stream = socket.on('error', broken).on('close', () => fail('retry', 'connection closed'));
    socket.setNoDelay().setEncoding('utf8').on('data', read);
    upgraded(response.headers['lockd-cluster']);
  });
  return { write: text => stream.write(text), destroy: () => stream?.destroy() };
}
