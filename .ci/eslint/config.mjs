// ESLint's recommended rules. Paths are relative to the repository's root.
import js from '@eslint/js';
import globals from 'globals';

const dashboard = 'transport/web/internal/ui/*.js';

export default [
  js.configs.recommended,
  { ignores: [dashboard], languageOptions: { globals: globals.node } },
  { files: [dashboard], languageOptions: { globals: globals.browser } },
];
