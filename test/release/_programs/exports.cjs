// Fails unless the package in the current project has every file that it exports, including the types.
const { accessSync } = require('node:fs');
const { resolve } = require('node:path');

const root = resolve('node_modules/lockd');
const check = entry =>
  typeof entry === 'string' ? accessSync(resolve(root, entry)) : Object.values(entry).forEach(check);
check(require(resolve(root, 'package.json')).exports);
