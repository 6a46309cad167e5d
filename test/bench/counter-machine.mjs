// A counter as a custom state machine. See machine.mjs.
import { defineMachine, z } from '@kimberlite/machine';

export default defineMachine({
  name: 'counter',
  version: 1,
  initial: () => ({ count: 0 }),
  commands: { add: z.object({ by: z.int() }) },
  apply: ({ count }, { by }) => ({ state: { count: count + by }, result: count + by }),
  queries: { count: ({ count }) => count },
});
