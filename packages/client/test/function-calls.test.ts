import { expect, it } from 'vitest';
import { createApi } from '../src/functions/api.ts';
import { FunctionCalls } from '../src/functions/function-calls.ts';

// What the client sends, against a scripted driver. packages/functions/test/client.test.ts has a real node.

const answer = (value) => ({ type: 'answer', answer: { rows: [{ json: JSON.stringify(value) }] } });
const failed = (code, details = {}, outcome = 'not-applied') => ({
  type: 'failure',
  failure: { code, message: code, retryable: false, outcome, details },
});

/** The last result repeats. */
function scripted(...results) {
  const sent = [];
  const kinds = { order: 'mutation', list: 'query', pay: 'action' };
  const next = async (what) => (sent.push(what), results.length > 1 ? results.shift() : results[0]);
  const driver = {
    // In the body, a null follows the list's header and the tenant id.
    query: async (body, level) => (body[2] === 0xc0 ? (sent.push('kinds'), answer(kinds)) : next(level.type)),
    mutation: async (_packed, _options, _tenantId, decision) => next((await decision) ? 'linearizable' : 'command'),
    action: async () => next('action'),
    callTimeoutMs: 30_000,
  };
  return { api: createApi(new FunctionCalls(driver, 1)), sent, kinds };
}

it('asks for the kinds once, and again for an unknown name', async () => {
  const { api, sent, kinds } = scripted(answer(1));
  await Promise.all([api.list(), api.list()]);
  await api.list();
  kinds.added = 'query';
  await api.added();
  expect(sent).toEqual(['kinds', 'linearizable', 'linearizable', 'linearizable', 'kinds', 'linearizable']);
});

it('asks for the kinds again after FunctionNotFound', async () => {
  const { api, sent, kinds } = scripted(failed('FunctionNotFound'), answer(1));
  await expect(api.order()).rejects.toMatchObject({ code: 'FunctionNotFound' });
  kinds.order = 'query';
  expect([await api.order(), sent]).toEqual([1, ['kinds', 'command', 'kinds', 'linearizable']]);
});

it('sends a weak read without asking the primary for the kinds', async () => {
  const { api, sent } = scripted(answer(1));
  expect([await api.list({}, { consistency: 'local' }), sent]).toEqual([1, ['local']]);
});

it('marks an unknown outcome as retryable only with an idempotency key', async () => {
  const { api } = scripted(failed('Timeout', {}, 'unknown'));
  await expect(api.order()).rejects.toMatchObject({ retryable: false });
  await expect(api.order({}, { idempotencyKey: 'k' })).rejects.toMatchObject({ retryable: true });
});

it('throws for a result that was erased with its tenant', async () => {
  const { api } = scripted({ type: 'outcome', outcome: { position: 1, result: { erased: true } } });
  await expect(api.order()).rejects.toMatchObject({ code: 'TenantNotFound' });
});

// The first result answers the empty read before the action. The read before a resend is logged as 'kinds'.
const paid = { type: 'outcome', outcome: { position: 1, result: { row: { json: '7' } } } };
const actionsIn = (sent) => sent.filter((what) => what === 'action').length;

it('sends an action after another read if its connection failed before it was sent', async () => {
  const { api, sent } = scripted(answer({}), failed('ConnectFailed'), paid);
  expect(await api.pay()).toMatchObject({ ok: true, result: 7 });
  expect(sent).toEqual(['kinds', 'linearizable', 'action', 'kinds', 'action']);
});

it('reports ConnectFailed for an action whose connections keep failing', async () => {
  const { api, sent } = scripted(answer({}), failed('ConnectFailed'));
  await expect(api.pay()).rejects.toMatchObject({ code: 'ConnectFailed', outcome: 'not-applied' });
  expect(actionsIn(sent)).toBe(4);
});

it.for([
  ['FunctionFailed', 'unknown'],
  ['ConnectFailed', 'unknown'],
  ['TenantMoved', 'unknown'],
  ['Overloaded', 'not-applied'],
  ['Timeout', 'not-applied'],
])('does not repeat an action after %s with the outcome %s', async ([code, outcome]) => {
  const { api, sent } = scripted(answer({}), failed(code, {}, outcome), paid);
  await expect(api.pay()).rejects.toMatchObject({ code, outcome });
  expect(actionsIn(sent)).toBe(1);
});
