import { connectFunctions } from 'kimberlite/functions-client';
import { createHooks } from 'kimberlite/react';
import type app from '../server/app.js';

export const { Provider, useAction, useConnection, useList, useMutation, useQuery } = createHooks<typeof app>();

const saved = sessionStorage.getItem('token');

// A node served this page, and tells the client where the others are.
export const client = await connectFunctions<typeof app>({
  endpoints: [location.origin.replace('http', 'ws')],
  tenantId: 103,
  waitForConnection: false,
  ...(saved !== null && { token: saved }),
});

/** Signs this tab in, or with null out. */
export async function setSession(token: string | null) {
  if (token === null) sessionStorage.removeItem('token');
  else sessionStorage.setItem('token', token);
  await client.setToken(token);
}

// When the token has expired, the user continues as a visitor.
client.connection.subscribe(() => {
  const isRefused = client.connection.getSnapshot().status === 'unauthenticated';
  if (isRefused && sessionStorage.getItem('token') !== null) void setSession(null);
});
