// As in the lockd command, options override LOCKD_* variables, and those override client.yaml.
import { existsSync, readFileSync, statSync } from 'node:fs';
import { hostname } from 'node:os';
import { basename, dirname, isAbsolute, join, resolve } from 'node:path';
import { checkNumber, checkText, invalid } from './check.js';

const FILES = Object.entries({ ca: 'ca', cert: 'cert', key: 'key', tokenFile: 'token-file' }); // option: YAML key
const SECRET = /^lockd_[A-Z2-7]{26,}$|-----BEGIN|\n/; // pasted instead of a file name, which errors would show
// A line is `key:` or `-`, then an optional [list] or quoted or plain scalar, then a comment.
const SCALAR = String.raw`"[^"\\]*"|'(?:[^']|'')*'|[^\s"'[\]{}&*!|>%@#](?:(?!:\s|\s#).)*?`;
const LINE = new RegExp(String.raw`^(?:([\w-]+):|\s*-)(?:\s+(?:\[((?:(?!\s#).)*)\]|(${SCALAR})))?(?:\s+#.*|\s*)$`);
const env = key => process.env[`LOCKD_${key.toUpperCase().replace('-', '_')}`] || undefined;

export function configure(endpoints, { ttl = 10_000, timeout = 10_000, label, config, cluster, ...options } = {}) {
  if (!endpoints && env('backend')) invalid('LOCKD_BACKEND is not supported: set LOCKD_ENDPOINTS instead');
  endpoints ??= env('endpoints');
  const files = Object.fromEntries(FILES.map(([name, key]) => [name, options[name] || env(key)]));
  const hasIdentity = files.cert || files.key || files.tokenFile; // it is never mixed with the file's
  const file = endpoints && files.ca && hasIdentity ? {} : find(config);
  if (!endpoints && file.backend) invalid(`${file.path}: backend is not supported: use endpoints`);
  for (const [name, key] of FILES) {
    const value = files[name] ?? (name === 'ca' || !hasIdentity ? file[key] : undefined);
    if (value !== undefined && (!value.length || SECRET.test(value))) invalid(`${name} must be the name of a file`);
    files[name] = value && resolve(files[name] ? '.' : dirname(file.path), String(value));
  }
  if (!files.cert !== !files.key) invalid('cert and key must be given together');
  const nodes = [endpoints ?? file.endpoints ?? '127.0.0.1:7600'].flat().join().split(',').map(parseEndpoint);
  const tls = Boolean(files.ca || files.cert);
  if (files.tokenFile && !tls && nodes.some(node => node.remote)) invalid('a token for another host needs TLS: set ca');
  label ??= `${hostname()}/${process.pid}/${basename(process.argv[1] ?? 'node')}`.replace(/[^ -~]/g, '?').slice(0, 128);
  if (cluster !== undefined) checkText('cluster', cluster, 64);
  return { ...files, nodes, tls, cluster, label: checkText('label', label, 128),
    ttl: checkNumber('ttl', ttl, 500, 86_400_000), timeout: checkNumber('timeout', timeout, 1) };
}

function parseEndpoint(text) {
  const [address, v6, host = v6, port] = /^(?:\[([\w:.%]+)\]|([\w.-]+)):(\d+)$/.exec(text.trim()) ?? [];
  if (!(port > 0 && port < 65536)) invalid('endpoints must be a list of HOST:PORT');
  return { address, host, port, remote: !/^(localhost|::1|127(\.(25[0-5]|(2[0-4]|1\d|[1-9])?\d)){3})$/.test(host) };
}

function find(given) {
  const { XDG_CONFIG_HOME: xdg = '', HOME: home = process.env.USERPROFILE } = process.env;
  const dirs = [isAbsolute(xdg) ? xdg : home && join(home, '.config'), '/etc'].filter(Boolean);
  const standard = dirs.map(dir => join(dir, 'lockd', 'client.yaml')).find(existsSync);
  return (given ? read(given) : read(env('config'), true) ?? read(standard)) ?? {};
}

function read(path, skipNodeFile) {
  try {
    if (path && statSync(path).isDirectory()) path = join(path, 'client.yaml');
    const text = path && readFileSync(path, 'utf8').replace(/^\uFEFF/, '');
    const isNodeFile = /^(node-id|data-dir|listen):/m.test(text) && !/^(endpoints|backend):/m.test(text);
    return !path || (skipNodeFile && isNodeFile) ? null : { ...parse(text), path }; // nodes use LOCKD_CONFIG too
  } catch (error) { invalid(`client configuration ${path}: ${error.message}`); }
}

/** Parses flat YAML with strings and lists. Errors never quote it: it might hold a secret. */
function parse(text) {
  const unquote = item => item.trim().replace(/^"(.*)"$|^'(.*)'$/, (_, a, b) => a ?? b.replaceAll("''", "'"));
  let file = {}, block; // block is the list that "- item" lines continue
  for (const [i, line] of text.split(/\r?\n/).entries()) {
    if (/^\s*(#.*)?$/.test(line) || (line === '---' && !Object.keys(file).length)) continue;
    const [, key, list, scalar] = LINE.exec(line) ?? [];
    const fresh = /^(endpoints|backend|ca|cert|key|token-file)$/.test(key) && !(key in file);
    if (!key && scalar && block) block.push(unquote(scalar));
    else if (fresh && scalar) file[key] = unquote(scalar);
    else if (fresh && key === 'endpoints') file[key] = list?.replace(/,\s*$/, '').split(',').map(unquote) ?? [];
    else invalid(`line ${i + 1}: expected endpoints, ca, cert, key or token-file, each once, in flat YAML`);
    if (key) block = scalar || list !== undefined ? null : file[key];
  }
  return file;
}
