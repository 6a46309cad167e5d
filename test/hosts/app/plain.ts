import { setTimeout as sleep } from 'node:timers/promises';
import { action, defineFunctions, route, z } from 'kimberlite/functions';

/** The wait makes it likely that a restart meets a running call. */
const greet = () => sleep(100, process.env.GREETING ?? 'none');

export default defineFunctions(
  {
    greet: action(z.object({}), greet),
    greeting: route('GET /greeting', async () => new Response(await greet()), { public: true }),
  },
  { edition: '0.6' },
);
