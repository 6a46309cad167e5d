// The shop's page. Open it as /#TOKEN; a real application gets the token from its login.
import { connectFunctions } from 'kimberlite/functions-client';
import type shop from './shop.js';

const endpoints = ['ws://127.0.0.1:7001'];
const { api } = await connectFunctions<typeof shop>({ endpoints, tenantId: 104, token: location.hash.slice(1) });

const element = (id: string) => document.getElementById(id) as HTMLElement;
const notify = (text: unknown) => void (element('notice').textContent = String(text));

function item(text: string, action?: { label: string; run: () => Promise<unknown> }): HTMLElement {
  const li = Object.assign(document.createElement('li'), { textContent: text });
  const button = Object.assign(document.createElement('button'), { textContent: action?.label });
  button.onclick = () => action?.run().catch(notify);
  if (action) li.append(button);
  return li;
}

async function order(sku: string): Promise<void> {
  const done = await api.order({ sku });
  if (done.ok) notify(`Order ${done.result.id} is reserved.`);
  else notify(done.error === 'SoldOut' ? 'Sold out.' : `Only ${done.details.leftCents} cents of credit are left.`);
}

async function showCatalog(): Promise<void> {
  for await (const products of api.catalog.live({})) {
    const items = products.map(({ sku, name, cents, stock }) =>
      item(`${name}: ${cents} cents, ${stock} left`, { label: 'Order', run: () => order(sku) }),
    );
    element('catalog').replaceChildren(...items);
  }
}

async function showOrders(): Promise<void> {
  for await (const mine of api.myOrders.live({})) {
    const items = mine.map(({ id, name, state }) =>
      item(`${id}. ${name}: ${state}`, state === 'open' ? { label: 'Pay', run: () => api.pay({ id }) } : undefined),
    );
    element('orders').replaceChildren(...items);
  }
}

await Promise.all([showCatalog(), showOrders()]).catch(notify);
