import { connectMachine } from 'kimberlite/machine-client';
import type auction from './auction.js';

const client = await connectMachine<typeof auction>({ machine: 'auction', endpoints: ['ws://127.0.0.1:7001'] });

function show(list: string, id: string, text: string): void {
  const item = document.getElementById(id) ?? Object.assign(document.createElement('li'), { id });
  item.textContent = text;
  if (!item.isConnected) document.getElementById(list)?.append(item);
}

const notify = (text: unknown): void => show('notices', crypto.randomUUID(), String(text));

const { value: lots, position } = await client.query('lots');

function showLot({ name, isOpen, cents }: (typeof lots)[number]): void {
  show('lots', `lot-${name}`, `${name}: ${cents} cents, ${isOpen ? 'open' : 'closed'}`);
}

async function followLots(): Promise<void> {
  lots.forEach(showLot);
  for await (const { message } of client.subscribe('lots', { from: position })) showLot(message);
}

async function followMessages(): Promise<void> {
  for await (const { message } of client.messages()) notify(`Outbid on ${message.outbidOn} at ${message.cents} cents`);
}

async function submit(form: FormData, action: string | undefined): Promise<void> {
  const lot = String(form.get('lot'));
  const called =
    action === 'open'
      ? await client.call('open', { lot, seconds: Number(form.get('seconds')) })
      : await client.call('bid', { lot, cents: Number(form.get('cents')) });
  if (!called.ok)
    notify(called.error.code === 'TooLow' ? `Bid more than ${called.error.cents} cents` : called.error.code);
}

followLots().catch(notify);
followMessages().catch(notify);
for (const form of Array.from(document.forms)) {
  form.hidden = false;
  form.addEventListener('submit', (event) => {
    event.preventDefault();
    submit(new FormData(form), event.submitter?.id).catch(notify);
  });
}
