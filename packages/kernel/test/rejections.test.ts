import { expect, test } from 'vitest';
import { type CommandInput, storeOutcome, validate } from '../src/index.ts';
import { asReadBack, Kernel } from './kernel.ts';
import { allRejections, before } from './rejections.ts';

const entries = Object.entries(allRejections).flatMap(([type, provoked]) =>
  Object.entries(provoked).map(([code, commands]) => [type, code, commands] as const),
);

test.each(entries)('%s can be rejected as %s', (type, code, commands) => {
  const kernel = new Kernel();
  // It always has an idempotency id, for which version 1 stores the message.
  if (type === 'ClaimKey') kernel.version = 3;
  kernel.run(...before);
  const last = commands.at(-1) as CommandInput;
  expect(last.type).toBe(type);
  const hash = kernel.state.digest;
  const error = kernel.error(...commands);
  expect(error).toMatchObject({ code });
  const stored = storeOutcome({ ok: false, error, position: 1 });
  expect(asReadBack(stored)).toEqual({ ok: false, error, position: 1 });
  if (validate(last).ok) expect(stored).not.toHaveProperty('error.message');
  // The set-up commands may change the state, but the rejected one must not.
  if (commands.length === 1) expect(kernel.state.digest).toEqual(hash);
});
