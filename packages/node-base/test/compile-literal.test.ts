import { expect, onTestFinished, test, vi } from 'vitest';
import { compileLiteral } from '../src/compile-literal.ts';

test('a literal has its names as they are, in order', () => {
  const names = ['b', 'a-1.c', 'constructor', '$version', '"}; throw 1; //', '\u2028\\'];
  expect(Object.entries(compileLiteral(names)(names.map((_, i) => i)))).toEqual(names.map((name, i) => [name, i]));
});

test('a process that forbids generated code gets no literal', () => {
  onTestFinished(() => void vi.unstubAllGlobals());
  vi.stubGlobal('Function', function forbidden() {
    throw new EvalError('Code generation from strings disallowed for this context');
  });
  const literal = compileLiteral(['forbidden']);
  vi.unstubAllGlobals();
  expect(literal).toBeNull();
});
