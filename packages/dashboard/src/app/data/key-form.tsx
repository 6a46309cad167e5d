import type { VNode } from 'preact';
import { type Column, inputHints } from './values.ts';

interface Props {
  readonly action: string;
  readonly columns: readonly Column[];
  readonly pattern?: string;
  readonly linkOf: (texts: readonly string[]) => string;
}

/** A form with one input for each column. Submitting it navigates to the link that `linkOf` builds from the values. */
export function KeyForm({ action, columns, pattern, linkOf }: Props): VNode {
  const submit = (event: Event): void => {
    event.preventDefault();
    location.hash = linkOf(new FormData(event.currentTarget as HTMLFormElement).getAll('part').map(String));
  };
  return (
    <form class="fields" onSubmit={submit}>
      {columns.map(({ name, type }) => (
        <label>
          <span class="brief">{name}</span>
          <input
            name="part"
            placeholder={inputHints[type]}
            pattern={pattern}
            required={type !== 'text' && type !== 'bytes'}
            autocomplete="off"
            autocapitalize="off"
            spellcheck={false}
          />
        </label>
      ))}
      <button type="submit">{action}</button>
    </form>
  );
}
