import { rmSync } from 'node:fs';
import { createKernelStateMachine } from '@kimberlite/adapter';
import { protocolVersion } from '@kimberlite/base';
import { applyBatch, initialState, validate } from '@kimberlite/kernel';
import { formatRestored, loadConfig, nodeHasher } from '@kimberlite/node';
import { createReplay } from '@kimberlite/vsr';

const batchSize = 512;

function* tableCommands(rows, { columns, indexes = [], rowOf, rowBytes }) {
  yield { type: 'CreateTenant', tenantId: 1, name: 'one' };
  yield { type: 'SetBudget', budgetBytes: 2 * rows * rowBytes + 134_217_728 };
  yield { type: 'CreateTable', tenantId: 1, table: 't', columns, primaryKey: ['id'] };
  for (const name of indexes)
    yield { type: 'CreateIndex', tenantId: 1, table: 't', index: `by_${name}`, columns: [name] };
  for (let id = 0; id < rows; id++) yield { type: 'Insert', tenantId: 1, table: 't', row: rowOf(id) };
}

function filledState(inputs) {
  let state = initialState();
  const apply = (commands) => {
    const first = state.position + 1;
    const entries = commands.map((command, i) => {
      return { position: first + i, op: 0, timestamp: 0, session: 0, version: protocolVersion, command };
    });
    const { state: next, outcomes } = applyBatch(state, entries);
    if (outcomes.some(({ ok }) => !ok)) throw new Error('a row of the benchmark was refused');
    state = next;
  };
  const batch = [];
  for (const input of inputs) if (batch.push(validate(input).value) === batchSize) apply(batch.splice(0));
  if (batch.length > 0) apply(batch);
  return state;
}

/**
 * Formats the directories of a cluster that has never been started, so that it begins with a checkpoint of these rows. That
 * is much faster than writing them through a client. Returns the budget that the rows use, and the checkpoint's size.
 * `shape` describes table `t` of tenant 1, whose key is `id`.
 */
export const formatWithRows = (configFiles, rows, shape) => formatWithCommands(configFiles, tableCommands(rows, shape));

/** Like `formatWithRows`, with the state that these commands produce. */
export async function formatWithCommands(configFiles, commands) {
  const configs = configFiles.map((file) => loadConfig({ file }).value.config);
  const [{ clusterId }] = configs;
  const state = filledState(commands);
  const stateMachine = { ...createKernelStateMachine(), initial: () => state };
  const foundation = createReplay({ cluster: clusterId, hasher: nodeHasher, stateMachine }).foundation(
    clusterId,
    'new',
  );
  const chunks = [...foundation.content()];
  for (const { dataDir } of configs) rmSync(dataDir, { recursive: true });
  await Promise.all(configs.map((config) => formatRestored(config, { ...foundation, content: () => chunks })));
  return { stateBytes: state.usedBytes, checkpointBytes: chunks.reduce((bytes, { length }) => bytes + length, 0) };
}
