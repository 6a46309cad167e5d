import { setTimeout as sleep } from 'node:timers/promises';
import { defineAuth } from 'kimberlite/better-auth';
import { defineFunctions, query, route, z } from 'kimberlite/functions';

const auth = defineAuth({ emailAndPassword: { enabled: true } });
export const tables = auth.tables;

const options = () => JSON.parse(process.env.OPTIONS ?? 'null');
options();

export default defineFunctions(
  {
    ...auth.functions,
    options: query(z.object({}), options),
    environment: route('GET /environment', () => sleep(100, Response.json(process.env)), { public: true }),
  },
  { edition: '0.6' },
);
