// A process that contains application code as a node does. Its parent sends it code to run as a function, or as the node itself.
import { createRequire } from 'node:module';
import { enter, Owner } from '../../../packages/app-runtime/dist/containment/application-code.js';
import { handlerSandbox } from '../../../packages/app-runtime/dist/containment/application-sandbox.js';
import { containApplication } from '../../../packages/app-runtime/dist/containment/contain-application.js';
import { noteApplicationFile } from '../../../packages/app-runtime/dist/containment/places.js';

const end = (error) => {
  console.error(`fatal: ${error?.message}`);
  process.exit(70);
};
containApplication({
  report: ({ owner, message, stack }) => process.send({ fault: { name: owner?.name, message, stack } }),
  end,
  warn: end,
  ...JSON.parse(process.argv[2]),
});
process.on('SIGTERM', () => process.exit(0)).on('disconnect', () => process.exit(0));

noteApplicationFile('/app/known.js');
const sandbox = handlerSandbox();
const owners = new Map();
const shared = {};

function run(name, code) {
  const scope = { require: createRequire(import.meta.url), shared };
  const call = new Function(...Object.keys(scope), `${code}\n//# sourceURL=/app/code.js`);
  if (name === null) return call(...Object.values(scope));
  if (!owners.has(name)) owners.set(name, new Owner('the functions module', name));
  let result;
  sandbox.run(() => {
    enter(owners.get(name));
    result = call(...Object.values(scope));
  }, 10_000);
  return result;
}

process.on('message', ({ name, code }) => {
  let reply;
  try {
    const value = run(name, code);
    reply = { value: typeof value === 'object' ? undefined : value };
  } catch (error) {
    reply = { thrown: error.message };
  }
  // The reply needs an immediate, a tick, a timer and a promise of the node, so it shows that none was lost.
  setImmediate(() => process.nextTick(() => setTimeout(() => Promise.resolve().then(() => process.send({ reply })))));
});
