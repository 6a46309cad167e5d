import { escapeControls } from '@kimberlite/base';
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { formatTime } from '../format.ts';
import { Card } from '../widgets.tsx';
import type { MergedEvent } from './timeline.ts';

const shownMax = 200;

const tones: Readonly<Record<MergedEvent['level'], string>> = { info: 'info', warn: 'wait', error: 'bad' };

const filters: Readonly<Record<string, (event: MergedEvent) => boolean>> = {
  'All events': () => true,
  'Without checkpoints': ({ kind }) => kind !== 'checkpoint',
  'Views and members': ({ kind }) => kind === 'view' || kind === 'membership',
  'Problems only': ({ level }) => level !== 'info',
};

export function EventList({ events }: { readonly events: readonly MergedEvent[] }): VNode {
  const [filter, setFilter] = useState('All events');
  const shown = events.filter((event) => filters[filter]?.(event)).slice(0, shownMax);
  const chooser = (
    <select aria-label="Events to show" onChange={({ currentTarget }) => setFilter(currentTarget.value)}>
      {Object.keys(filters).map((name) => (
        <option>{name}</option>
      ))}
    </select>
  );
  return (
    <Card title="Events" aside={chooser}>
      {shown.length === 0 && <p class="quiet">No such events since the nodes started.</p>}
      <ol id="events" aria-label="Events, newest first" tabIndex={0}>
        {shown.map(({ id, timeMs, level, message, replicas }) => (
          <li key={id}>
            <time dateTime={new Date(timeMs).toISOString()}>{formatTime(timeMs)}</time>
            <span class={`dot ${tones[level]}`}>{escapeControls(message)}</span>
            <span class="quiet">seen by {replicas.join(', ')}</span>
          </li>
        ))}
      </ol>
    </Card>
  );
}
