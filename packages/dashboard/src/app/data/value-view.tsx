import { escapeControls } from '@kimberlite/base';
import type { Value } from '@kimberlite/client';
import type { VNode } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { formatBytes, plural } from '../format.ts';
import { textOf } from './values.ts';

/** Characters shown of a value in a list, and on a row's page until the user asks for all. */
const briefLengthMax = 80;
const previewLengthMax = 300;
const previewLinesMax = 12;
/** JSON up to this length stays on one line. */
const inlineJsonLengthMax = 60;

interface Props {
  readonly value: Value | undefined;
  readonly type: string;
}

/** Shortens a long text and adds an ellipsis, without splitting a surrogate pair. */
const cut = (text: string, lengthMax: number): string =>
  text.length <= lengthMax ? text : `${text.slice(0, lengthMax).replace(/[\ud800-\udbff]$/, '')}…`;

/**
 * An italic label for a null or empty value, so that it cannot be mistaken for the text "null" or "empty". Returns null
 * for any other value.
 */
function placeholder(value: Value | undefined, type: string): VNode | null {
  if (value === null || value === undefined) return <i class="quiet">null</i>;
  const isEmpty = value instanceof Uint8Array ? value.length === 0 : value === '' && type !== 'json';
  return isEmpty ? <i class="quiet">empty</i> : null;
}

const sizeOf = (value: Value | undefined): VNode | null =>
  value instanceof Uint8Array ? <span class="quiet">{formatBytes(value.length)} </span> : null;

/** A value on one line. */
export function BriefValue({ value, type }: Props): VNode {
  const text = useMemo(() => {
    const start = value instanceof Uint8Array ? value.subarray(0, briefLengthMax) : (value ?? null);
    return escapeControls(cut(textOf(start, type), briefLengthMax).replaceAll('\n', '↵'));
  }, [value, type]);
  return (
    placeholder(value, type) ?? (
      <bdi class={`brief ${type}`}>
        {sizeOf(value)}
        {text}
      </bdi>
    )
  );
}

function fullTextOf(value: Value, type: string): string {
  const inline = textOf(value, type);
  return type === 'json' && inline.length > inlineJsonLengthMax ? textOf(value, type, 2) : inline;
}

function previewOf(text: string, type: string): string {
  const lines = text.slice(0, type === 'bytes' ? briefLengthMax : previewLengthMax).split('\n');
  return cut(text, lines.slice(0, previewLinesMax).join('\n').length);
}

/** A value with its line breaks. A long one unfolds on request. */
export function FullValue({ value, type }: Props): VNode {
  const [isOpen, setOpen] = useState(false);
  const text = useMemo(() => fullTextOf(value ?? null, type), [value, type]);
  const preview = previewOf(text, type);
  return (
    placeholder(value, type) ?? (
      <>
        {sizeOf(value)}
        <bdi class={`full ${type}`}>{(isOpen ? text : preview).replace(/[^\n\t]+/g, escapeControls)}</bdi>
        {preview !== text && (
          <button type="button" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
            {isOpen ? 'Show less' : `Show all ${plural(text.length, 'character')}`}
          </button>
        )}
      </>
    )
  );
}
