import { expect, test } from 'vitest';
import { inFunctionScope } from '../src/function-scope.ts';

test('keeps what a chunk imports and exports', async () => {
  const chunk = `import {
  basename,
  extname as extname2
} from "node:path";
var parts = [basename("a/b.c"), extname2("b.c"), hoisted()];
import * as util from "node:util";
function hoisted() {
  return util.format("%d", 1);
}
export {
  basename,
  parts as result
};
`;
  const code = await inFunctionScope(chunk, 2);
  expect(code).toContain('const { parts } = ((basename, extname2) => {');
  const { basename, result } = await import(`data:text/javascript,${encodeURIComponent(code)}`);
  expect([basename('x/y'), result]).toEqual(['y', ['b.c', '.c', '1']]);
});

test.each([
  ['an export that changes', 'var n = 0;\nvar next = () => n++;', /is a constant/],
  ['an export that is set later', 'var n;', /must be initialized/],
  ['a string that looks like an import', 'var n = `\nimport "x";\n`;', /found 1 imports/],
])('refuses %s', async (_, body, problem) => {
  await expect(inFunctionScope(`${body}\nexport {\n  n\n};\n`, 0)).rejects.toThrow(problem);
});
