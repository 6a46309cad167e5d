// Checked by the compiler only: other libraries' validators, stores and mutations keep their types.
import type { FunctionsClient, Store } from '@kimberlite/client/functions';
import { MutationObserver, QueryClient } from '@tanstack/query-core';
import { type } from 'arktype';
import { get } from 'svelte/store';
import * as v from 'valibot';
import { expectTypeOf } from 'vitest';
import { action, defineFunctions, mutation, query, z } from '../src/index.ts';

const length = v.object({
  text: v.pipe(
    v.string(),
    v.transform((text) => text.length),
  ),
});
const app = defineFunctions({
  put: mutation(length, (_, { text }) => text),
  find: query.use(() => ({ more: 1 }))(type({ id: 'number' }), ({ more }, { id }) => id + more),
  send: action(length, async (_, { text }) => [text]),
});

declare const client: FunctionsClient<typeof app>;
const { api } = client;
expectTypeOf((await api.put({ text: 'a' })).result).toEqualTypeOf<number>();
expectTypeOf((await api.send({ text: 'a' })).result).toEqualTypeOf<number[]>();
// @ts-expect-error The caller passes the schema's input, not its output.
await api.put({ text: 1 });
// @ts-expect-error It is no validator.
mutation({ text: 'string' }, () => {});

// A helper that is generic in a zod schema.
const logged = <S extends z.ZodType>(schema: S, run: (input: z.output<S>) => string) =>
  mutation(schema, (_, input) => run(input));
expectTypeOf(logged(z.int(), String).types?.input).toEqualTypeOf<number | undefined>();

// One of several zod schemas.
declare const isText: boolean;
const either = mutation(isText ? z.string() : z.int(), (_, input) => input);
expectTypeOf(either.types?.input).toEqualTypeOf<string | number | undefined>();
expectTypeOf(either.types?.result).toEqualTypeOf<string | number | undefined>();

expectTypeOf(get(api.find.live({ id: 1 })).value).toEqualTypeOf<number | undefined>();
expectTypeOf(get(client.live('find', { id: 1 })).value).toEqualTypeOf<number | undefined>();
await new Promise<void>((resolve) => client.connection.subscribe(resolve));
// @ts-expect-error With one argument, the listener gets no snapshot.
client.connection.subscribe((state) => state.status);
const listeners = new Set<() => void>();
export const fake: Store<number> = {
  getSnapshot: () => 1,
  subscribe: (listener) => {
    listeners.add(listener);
    return () => listener();
  },
};

const put = new MutationObserver(new QueryClient(), { mutationFn: api.put });
expectTypeOf((await put.mutate({ text: 'a' })).result).toEqualTypeOf<number>();
await new MutationObserver(new QueryClient(), { mutationFn: api.send }).mutate({ text: 'a' });
