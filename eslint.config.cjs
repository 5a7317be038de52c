// The served scripts share one scope. Each names what it takes from the others (`global`) and gives them (`exported`).
const js = require('@eslint/js');
const globals = require('globals');

module.exports = [
  // These scripts are older than the check: the list may shrink, but not grow.
  { ignores: ['target/', 'src/web/ui/assets/{editor,live,script,views,wall}.js'] },
  js.configs.recommended,
  { files: ['src/**/*.js'], languageOptions: { sourceType: 'script', globals: globals.browser } },
  // It uses `import.meta`.
  { files: ['src/web/ui/assets/proxied.js'], languageOptions: { sourceType: 'module' } },
];
