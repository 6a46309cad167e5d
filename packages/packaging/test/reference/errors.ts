import { readFileSync } from 'node:fs';
import { type KernelError, validate } from '@kimberlite/kernel';
import { expect } from 'vitest';
import { Kernel } from '../../../kernel/test/kernel.ts';
import { before, failures, type Provoked, rejections } from './error-catalogue.ts';
import { blocks, code, plain, type Row, table } from './markdown.ts';

/** Adds more rows than one query may examine. */
function withLargeTable(kernel: Kernel): void {
  const columns = { id: 'int', value: 'text' } as const;
  kernel.run({ type: 'CreateTable', tenantId: 1, table: 'large', columns, primaryKey: ['id'] });
  const row = (id: number) => ({ type: 'Insert', tenantId: 1, table: 'large', row: { id, value: 'x' } }) as const;
  kernel.run(...Array.from({ length: 50_001 }, (_, id) => row(id)));
}

function provoke({ by }: Provoked): KernelError {
  const kernel = new Kernel();
  kernel.run(...before);
  if ('query' in by) {
    const answer = kernel.ask({ ...by.query });
    if (answer.ok) throw new Error('expected no answer');
    return answer.error;
  }
  if (by.some(({ table }) => table === 'large')) withLargeTable(kernel);
  for (const command of by.slice(0, -1)) expect(kernel.run(command).ok).toBe(true);
  const last = validate(by.at(-1));
  return last.ok ? kernel.error(last.value) : last.error;
}

/** Leaves out byte counts, so that the page does not change with the accounting. */
const example = ({ message }: KernelError): string => message.replace(/(?<= )\d+ (of|more)\b/g, '… $1');

/** The codes are only types, and tests are not type-checked, so they are read from the source. */
function codesIn(path: string, pattern: RegExp): string[] {
  const source = readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8');
  return [...source.matchAll(pattern)].flatMap(([, union = '']) => union.match(/(?<=')\w+(?=')/g) ?? []);
}

function rejectionRow([name, how]: readonly [string, Provoked]): Row {
  const error = provoke(how);
  expect(error.code).toBe(name);
  return [code(name), `${how.when}${error.retryable ? ' Retryable.' : ''}`, plain(example(error))];
}

export function errorsPage(): string {
  const declared = [
    ...codesIn('language/src/commands/error.ts', /Rejection<(.*?)>/gs),
    ...codesIn('client/src/session/failure.ts', /type ClientErrorCode =(.*?');/gs),
  ];
  expect(new Set(Object.keys({ ...rejections, ...failures })), 'error-catalogue.ts').toEqual(new Set(declared));
  return blocks(
    `# Errors

A call that fails rejects with a \`KimberliteError\`; the CLI prints the same as JSON. Three fields are stable:

- \`code\`: one of those below.
- \`outcome\`: \`not-applied\`, or \`unknown\`: the command may have taken effect, or still may. See [retries](../guides/sdk.md#errors-and-retries).
- \`retryable\`: the same call may succeed later, and calling again cannot apply it twice.

## Rejections

A rejected command changes nothing (\`not-applied\`). Match on \`code\`, because messages can change.`,
    table(['Code', 'Cause', 'Example'], Object.entries(rejections).map(rejectionRow)),
    '## Failures',
    table(
      ['Code', 'Cause'],
      Object.entries(failures).map(([name, when]) => [code(name), when]),
    ),
  );
}
