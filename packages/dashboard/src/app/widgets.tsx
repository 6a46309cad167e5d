import type { ComponentChildren, VNode } from 'preact';
import { useId } from 'preact/hooks';

interface CardProps {
  readonly title: string;
  /** Shown beside the title. */
  readonly aside?: ComponentChildren;
  readonly children: ComponentChildren;
}

export function Card({ title, aside, children }: CardProps): VNode {
  const id = useId();
  return (
    <section class="card" aria-labelledby={id}>
      <header>
        <h2 id={id}>{title}</h2>
        {aside && <div class="quiet">{aside}</div>}
      </header>
      {children}
    </section>
  );
}

/** A figure, with the colour of its state and an explanation on hover. */
export interface Reading {
  readonly tone: '' | 'wait' | 'bad';
  readonly text: string;
  readonly title: string;
}

export const Figure = ({ tone, text, title }: Reading): VNode => (
  <span class={tone} title={title}>
    {text}
  </span>
);

interface TableProps {
  readonly label: string;
  readonly columns: readonly ComponentChildren[];
  readonly class?: string;
  readonly bodyId?: string;
  readonly children: ComponentChildren;
}

/** A table that scrolls within the page, also by keyboard. */
export const Table = ({ label, columns, class: className, bodyId, children }: TableProps): VNode => (
  <div class="scroll" role="group" aria-label={label} tabIndex={0}>
    <table class={className}>
      <thead>
        <tr>
          {columns.map((column) => (
            <th scope="col">{column}</th>
          ))}
        </tr>
      </thead>
      <tbody id={bodyId}>{children}</tbody>
    </table>
  </div>
);
