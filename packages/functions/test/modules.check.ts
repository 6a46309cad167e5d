import { defineFunctions, query, z } from '../src/index.ts';

const modules = [{ count: query(z.object({}), () => 1) }];

// A callback gets further arguments, which are not the module's options.
modules.map(defineFunctions) satisfies typeof modules;
modules.flatMap(defineFunctions) satisfies typeof modules;
Array.from(modules, defineFunctions) satisfies typeof modules;
new Map(modules.map((each) => ['name', each])).forEach(defineFunctions);

defineFunctions({}, { edition: '0.6' });
export const wrap = (options: Parameters<typeof defineFunctions>[1]) => [
  options?.edition,
  defineFunctions({}, options),
];
// @ts-expect-error The edition belongs in an object.
defineFunctions({}, '0.6');
// @ts-expect-error There is no such edition.
defineFunctions({}, { edition: '0.1' });
