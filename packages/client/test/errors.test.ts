import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { type KernelError, validate } from '@kimberlite/kernel';
import { describe, expect, it } from 'vitest';
import { Kernel } from '../../kernel/test/kernel.ts';
import { KimberliteError } from '../src/session/failure.ts';
import { before, failures, type Provoked, rejections } from './error-catalogue.ts';

// This test generates the page: UPDATE_ERRORS=1 npx vitest run packages/client/test/errors.test.ts
const page = fileURLToPath(new URL('../../../docs/reference/errors.md', import.meta.url));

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

const provoked = Object.entries(rejections).map(([code, how]) => ({ code, how, error: provoke(how) }));

/** Leaves out byte counts, so that the page does not change with the accounting. */
const example = ({ message }: KernelError): string => message.replace(/(?<= )\d+ (of|more)\b/g, '… $1');

function written(): string {
  const rows = provoked.map(
    ({ code, how, error }) => `| \`${code}\` | ${how.when} | ${error.retryable ? 'yes' : 'no'} | ${example(error)} |`,
  );
  const own = Object.entries(failures).map(([code, when]) => `| \`${code}\` | ${when} |`);
  return `# Errors

A call that fails rejects with a \`KimberliteError\`; the CLI prints the same as JSON. Three fields are stable:

- \`code\`: one of those below.
- \`outcome\`: \`not-applied\`, or \`unknown\`: the command may have taken effect, or still may. See [retries](../guides/sdk.md#errors-and-retries).
- \`retryable\`: the same call may succeed later, and calling again cannot apply it twice.

## Rejections

A rejected command changes nothing (\`not-applied\`). Match on \`code\`, because messages can change.

| Code | Cause | Retryable | Example |
| --- | --- | --- | --- |
${rows.join('\n')}

## Failures

| Code | Cause |
| --- | --- |
${own.join('\n')}
`;
}

describe('errors', () => {
  it.each(provoked)('$code is provoked by its example', ({ code, error }) => {
    expect(error.code).toBe(code);
    expect(error.message).not.toBe('');
  });

  it('the errors reference is current (UPDATE_ERRORS=1 rewrites it)', () => {
    if (process.env['UPDATE_ERRORS'] === '1') writeFileSync(page, written());
    expect(readFileSync(page, 'utf8')).toBe(written());
  });
});

it('a subclass of KimberliteError can assign its own fields', () => {
  const fields = [{ path: 'name', message: 'is missing' }];
  const from = { code: 'InvalidCommand', message: '', outcome: 'not-applied', retryable: false } as const;
  class FormError extends KimberliteError {
    constructor() {
      super({ details: { fields }, ...from });
      Object.assign(this, { fields: { name: 'is missing' } });
    }
  }
  expect(new FormError().fields).toEqual({ name: 'is missing' });
  expect(new KimberliteError({ details: { fields }, ...from }).fields).toEqual(fields);
  expect(new KimberliteError(from).fields).toEqual([]);
});
