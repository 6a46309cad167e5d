import { createAuthClient } from 'better-auth/client';
import { connectFunctions } from 'kimberlite/functions-client';
import { createHooks } from 'kimberlite/react';
import type app from '../server/app.js';

export const { Provider, useChannel, useClock, useConnection, useMutation, usePresence, useQuery } =
  createHooks<typeof app>();

export const auth = createAuthClient();
// The token is null while the user is signed out.
const token = () => auth.$fetch<string | null, false>('/kimberlite-token', { throw: true });

// The node that served this page tells the client where the others are.
const endpoints = [location.origin.replace('http', 'ws')];
export const client = await connectFunctions<typeof app>({
  endpoints,
  tenantId: 105,
  token,
  keepResults: true,
  waitForConnection: false,
});
auth.$store.atoms.$sessionSignal?.listen(() => void client.setToken(token));
