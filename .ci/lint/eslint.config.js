const js = require('@eslint/js')
const globals = require('globals')

// Scripts run in Node, in the console, or in both, as its tests do.
module.exports = [
  js.configs.recommended,
  { languageOptions: { sourceType: 'commonjs', globals: { ...globals.node, ...globals.browser } } },
  // The package.json beside these declares modules, or the page that loads them.
  { files: ['internal/api/console/static/*.js', 'examples/{agent,chat}/testdata/*.js', 'internal/testkit/consoletest/testdata/browser/*.js'], languageOptions: { sourceType: 'module' } },
]
