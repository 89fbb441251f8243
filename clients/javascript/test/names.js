// Prints the package's exports, their public members and the properties of its exported types, for
// test/stable/javascript.txt.

import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

const require = createRequire(import.meta.url);
const root = fileURLToPath(new URL('..', import.meta.url));

function printMembers(path, type) {
  const source = type.toString();
  const notPublic = /@internal[^]*?\*\/\s*(?:static |async |get )*(\w+)/g;
  const hidden = ['constructor', 'prototype', 'length'];
  hidden.push(...[...source.matchAll(notPublic)].map(match => match[1]));
  const fields = [...source.matchAll(/^ {2}(\w+)(?: = .*)?;$/gm)].map(match => match[1]);
  const statics = Object.getOwnPropertyNames(type).filter(name => name !== 'name');
  for (const key of [...Reflect.ownKeys(type.prototype), ...fields, ...statics]) {
    // Before Node.js had Symbol.asyncDispose built in, it gave the symbol another description.
    const name = key === Symbol.asyncDispose ? '[Symbol.asyncDispose]' : key;
    if (typeof name === 'string' && !hidden.includes(name)) {
      console.log(`${path}.${name}`);
    }
  }
  const parent = Object.getPrototypeOf(type);
  if (parent.name) {
    console.log(`${path} extends ${parent.name}`);
  }
}

// A type that is exported by name is a class, or a JSDoc typedef.
function printType(path, file, name) {
  console.log(`${path} type`);
  const exported = require(file)[name];
  if (exported) {
    printMembers(path, exported);
    return;
  }
  const typedef = new RegExp(String.raw`@typedef \{[^@]*?\} ${name}\b([^]*?)\*/`);
  const [, body] = typedef.exec(readFileSync(file, 'utf8'));
  for (const [, property] of body.matchAll(/@property \{[^@]*?\} \[?(\w+)/g)) {
    console.log(`${path}.${property}`);
  }
}

async function printEntry(specifier, entry) {
  const file = join(root, entry.default.default);
  for (const [name, value] of Object.entries(require(file))) {
    console.log(`${specifier} ${name} required`);
    if (typeof value === 'function') {
      printMembers(`${specifier} ${name}`, value);
    }
  }
  for (const name of Object.keys(await import(pathToFileURL(join(root, entry.import.default))))) {
    if (name !== 'module.exports') {
      console.log(`${specifier} ${name} imported`); // only newer versions of Node.js add that one
    }
  }
  const reexport = /@typedef \{import\('(.+?)'\)\.(\w+).*\} \2\b/g;
  for (const [, from, name] of readFileSync(file, 'utf8').matchAll(reexport)) {
    printType(`${specifier} ${name}`, join(root, 'src', from), name);
  }
}

const EXPERIMENTAL = ['./node-cron'];

for (const [subpath, entry] of Object.entries(require('../package.json').exports)) {
  if (entry.default && !EXPERIMENTAL.includes(subpath)) {
    await printEntry(subpath.replace('.', 'lockd'), entry);
  }
}
