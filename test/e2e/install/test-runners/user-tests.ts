import { readFileSync } from 'node:fs';

const forNode = {
  'kimberlite/client': 'Database, KimberliteError',
  'kimberlite/functions': 'action, defineFunctions, defineTable, mutation, query, route, z',
  'kimberlite/testing': 'startDatabase',
};
const forJsdom = {
  'kimberlite/functions-client': 'connectFunctions',
  'kimberlite/react': 'createHooks',
  react: 'createElement',
  'react-dom/client': 'createRoot',
};

/** The text of a user's test file. Jest and Vitest both read the environment from its first comment. */
export function userTests(environment: 'node' | 'jsdom', syntax: 'require' | 'import'): string {
  const imports = Object.entries({ ...forNode, ...(environment === 'jsdom' && forJsdom) }).map(([from, names]) =>
    syntax === 'import' ? `import { ${names} } from '${from}';` : `const { ${names} } = require('${from}');`,
  );
  const body = readFileSync(new URL('user-tests.txt', import.meta.url), 'utf8');
  return [`/** @${'jest'}-environment ${environment} */`, ...imports, body].join('\n');
}
