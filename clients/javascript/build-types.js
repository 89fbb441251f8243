// Generates types/ from the JSDoc comments. npm runs this when it packs the client or installs it
// from git, where the compiler is not installed yet, and where there might be no POSIX shell.
const { execFileSync, execSync } = require('node:child_process');
const { existsSync, rmSync } = require('node:fs');

process.chdir(__dirname);
const compiler = 'node_modules/typescript/bin/tsc';
/** @type {import('node:child_process').CommonExecOptions} */
const options = { stdio: ['ignore', 2, 2] }; // standard output belongs to npm pack

if (!existsSync(compiler)) {
  // The flags override what the calling npm passes on in the environment.
  const flags = '--prefix=. --include=dev --no-global --no-dry-run --package-lock';
  execSync(`npm ci ${flags} --prefer-offline --ignore-scripts --no-audit --no-fund`, options);
}
rmSync('types', { recursive: true, force: true });
execFileSync(process.execPath, [compiler], options);
