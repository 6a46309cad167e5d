// Uses of the functions client's types that release 0.3.0 accepts.
import { connectFunctions, type FunctionsClient } from '../src/app/index.ts';
import { LiveCall } from '../src/index.ts';

interface Defined<Kind> {
  readonly kind: Kind;
  readonly types?: { input: { id: number }; result: number; rejection: never };
}
type App = { list: Defined<'query'>; live: Defined<'query'>; mutate: Defined<'mutation'> };

const client = await connectFunctions<App>({ endpoints: [], tenantId: 1 });
export const listed: number = await client.api.list({ id: 1 });
export const part: FunctionsClient<Pick<App, 'list'>> = client;
export const closable: FunctionsClient<object> = client;
export const fake = new LiveCall<number>(async (publish) => publish({ json: '1', position: 1 }), undefined);
