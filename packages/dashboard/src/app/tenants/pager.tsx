import type { VNode } from 'preact';
import { formatCount, plural } from '../format.ts';

export const pageRows = 50;

interface PagerProps {
  readonly page: number;
  readonly total: number;
  /** What is counted, in the singular. */
  readonly noun: string;
  readonly onPage: (page: number) => void;
}

export function Pager({ page, total, noun, onPage }: PagerProps): VNode {
  const pages = Math.max(1, Math.ceil(total / pageRows));
  // Use `aria-disabled`, because a disabled button would lose the keyboard's focus.
  const turn = (label: string, to: number): VNode => (
    <button type="button" aria-disabled={to < 0 || to >= pages} onClick={() => to >= 0 && to < pages && onPage(to)}>
      {label}
    </button>
  );
  return (
    <div class="pager">
      {turn('Previous', Math.min(page, pages) - 1)}
      {turn('Next', page + 1)}
      <span class="quiet">{`Page ${formatCount(page + 1)} of ${formatCount(pages)}`}</span>
      <span class="quiet end" role="status">
        {plural(total, noun)}
      </span>
    </div>
  );
}
