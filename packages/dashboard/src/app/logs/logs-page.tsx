import { escapeControls } from '@kimberlite/base';
import type { VNode } from 'preact';
import { useEffect, useMemo, useState } from 'preact/hooks';
import { FullValue } from '../data/value-view.tsx';
import { formatTime } from '../format.ts';
import { AdminClient } from '../session/admin-client.ts';
import type { Survey } from '../session/cluster-survey.ts';
import { Card } from '../widgets.tsx';
import { LogFeed, type LogLine } from './log-feed.ts';

/** The debounce delay of the search box. Each request makes a node search all of its retained output. */
const typingMs = 200;

/** A line never changes, so it is rendered once. */
const Line = ({
  line: { timeMs, replica, stream, function: name, tenantId, text },
}: {
  readonly line: LogLine;
}): VNode =>
  useMemo(
    () => (
      <li>
        <div class="quiet">
          {`${formatTime(timeMs)} · replica ${replica}${tenantId ? ` · tenant ${tenantId}` : ''} `}
          {name && <b>{escapeControls(name)} </b>}
          {stream === 'error' ? (
            <span class="bad">failed</span>
          ) : (
            stream === 'stderr' && <span class="wait">stderr</span>
          )}
        </div>
        <div>
          <FullValue value={text} type="text" />
        </div>
      </li>
    ),
    [],
  );

/** Follows what the handlers print on all nodes. */
export function LogsPage({ survey, token }: { readonly survey: Survey; readonly token: string | null }): VNode {
  const [search, setSearch] = useState('');
  const [onlyErrors, setOnlyErrors] = useState(false);
  const [pausedFeed, setPausedFeed] = useState<LogFeed | null>(null);
  const [, setBatches] = useState(0);
  const feed = useMemo(() => {
    const filter = { search, ...(onlyErrors && { errors: '' }) };
    return new LogFeed(new AdminClient(location.origin, token), filter, () => setBatches((count) => count + 1));
  }, [token, search, onlyErrors]);
  const isPaused = pausedFeed === feed;
  const reading = useMemo(() => new AbortController(), [feed, isPaused]);
  useEffect(() => () => reading.abort(), [reading]);
  useEffect(() => {
    const timer = setTimeout(() => isPaused || feed.follow(survey.nodes, reading.signal), typingMs);
    return () => clearTimeout(timer);
  }, [reading, survey]);
  const lines = feed.lines();
  const empty =
    search !== '' || onlyErrors ? 'No line matches.' : 'The handlers have printed nothing since their nodes started.';
  return (
    <Card title="Logs" aside="The output and uncaught errors of handlers on all nodes, newest first">
      <div class="fields">
        <label>
          <span>Text or function</span>
          <input
            type="search"
            maxLength={256}
            value={search}
            onInput={(event) => setSearch(event.currentTarget.value)}
          />
        </label>
        <label>
          <span>Show</span>
          <select onChange={(event) => setOnlyErrors(event.currentTarget.value === 'errors')}>
            <option value="all">All</option>
            <option value="errors">Errors</option>
          </select>
        </label>
        <button type="button" class="end" onClick={() => setPausedFeed(isPaused ? null : feed)}>
          {isPaused ? 'Resume' : 'Pause'}
        </button>
      </div>
      {survey.nodes
        .flatMap((node) => feed.noteOn(node) ?? [])
        .map((note) => (
          <p class="wait">{escapeControls(note)}</p>
        ))}
      {lines.length === 0 ? (
        <p class="quiet">{feed.hasAnswer ? empty : 'Loading…'}</p>
      ) : (
        <ol id="log-lines" class="entries">
          {lines.map((line) => (
            <Line key={line.id} line={line} />
          ))}
        </ol>
      )}
    </Card>
  );
}
