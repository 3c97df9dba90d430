/** Lets the user browse the store's keys like folders, and view each key's past values. */
import { signal, useSignal } from '@preact/signals';
import type { JSX } from 'preact';
import type { LiveHistory, LiveKey, LiveKeys, LiveValue } from '../../../live-api.d.ts';
import { Icon } from '../../page/icons.tsx';
import { formatCount } from '../format-numbers.ts';
import { type Connection, encodeBase64Url } from './connection.ts';
import { RequestStatus, usePages } from './request-status.tsx';

interface KeysProps {
  readonly connection: Connection;
}

/** The prefix of the keys and leases that are listed. It stays while the user is elsewhere. */
export const prefix = signal('');

export function PrefixField(): JSX.Element {
  return (
    <form class="prefix" onSubmit={(event) => event.preventDefault()}>
      <button
        type="button"
        class="round quiet"
        aria-label="Shorter prefix"
        disabled={prefix.value === ''}
        onClick={() => (prefix.value = parentPrefix(prefix.value))}
      >
        <Icon name="back" />
      </button>
      <input
        aria-label="Keys that begin with"
        placeholder="Keys that begin with …"
        value={prefix.value}
        autocomplete="off"
        spellcheck={false}
        onInput={(event) => (prefix.value = event.currentTarget.value)}
      />
    </form>
  );
}

export function Keys({ connection }: KeysProps): JSX.Element {
  const selectedKey = useSignal<LiveKey | null>(null);
  if (selectedKey.value !== null)
    return <History connection={connection} entry={selectedKey.value} onClose={() => (selectedKey.value = null)} />;
  return (
    <>
      <PrefixField />
      <KeyList
        key={prefix.value}
        connection={connection}
        prefix={prefix.value}
        onOpen={(row) => {
          if (row.isPrefix) prefix.value = row.text;
          else selectedKey.value = row;
        }}
      />
    </>
  );
}

/** Returns `a/b/` for `a/b/c` and for `a/b/c/`. */
export function parentPrefix(prefix: string): string {
  return prefix.slice(0, prefix.replace(/\/$/, '').lastIndexOf('/') + 1);
}

interface KeyListProps extends KeysProps {
  readonly prefix: string;
  readonly onOpen: (row: LiveKey) => void;
}

function KeyList({ connection, prefix, onOpen }: KeyListProps): JSX.Element {
  const { showMore, ...request } = usePages<LiveKeys, string>(
    (from, signal) =>
      connection.get('keys', { prefix: encodeBase64Url(prefix), ...(from === null ? {} : { from }) }, signal),
    ({ next }) => next,
  );
  if (request.value === null) return <RequestStatus {...request} />;
  const rows = request.value.flatMap((page) => page.rows);
  return (
    <>
      <RequestStatus {...request} />
      {rows.length === 0 && (
        <p class="quiet-text">{prefix === '' ? 'There are no keys.' : 'No key begins with this prefix.'}</p>
      )}
      <ul class="keys">
        {rows.map((row) => (
          <li key={row.id}>
            <button type="button" onClick={() => onOpen(row)}>
              <span class="key">{row.suffix || row.text}</span>
              <small>
                {row.isPrefix
                  ? 'prefix'
                  : row.version === 1
                    ? 'written once'
                    : `written ${formatCount(row.version)} times`}
              </small>
            </button>
          </li>
        ))}
      </ul>
      {showMore !== null && (
        <button type="button" class="text" onClick={showMore}>
          More keys
        </button>
      )}
    </>
  );
}

interface HistoryProps extends KeysProps {
  readonly entry: LiveKey;
  readonly onClose: () => void;
}

function History({ connection, entry: { id, text }, onClose }: HistoryProps): JSX.Element {
  return (
    <>
      <div class="opened">
        <button type="button" class="round quiet" aria-label="Back to the keys" onClick={onClose}>
          <Icon name="back" />
        </button>
        <h2>{text}</h2>
      </div>
      <Values connection={connection} id={id} />
    </>
  );
}

/** Shows a key's past values, with a button that loads older values. */
function Values({ connection, id }: KeysProps & { readonly id: string }): JSX.Element {
  const { showMore, ...request } = usePages<LiveHistory, number>(
    (before, signal) =>
      connection.get('key', { key: id, ...(before === null ? {} : { before: String(before) }) }, signal),
    ({ before }) => before,
  );
  if (request.value === null) return <RequestStatus {...request} />;
  const values = request.value.flatMap((page) => page.values);
  return (
    <>
      <RequestStatus {...request} />
      {values.length === 0 && <p class="quiet-text">This key was deleted.</p>}
      <ol class="values">
        {values.map((value, i) => (
          <Value key={value.revision} value={value} isCurrent={i === 0} />
        ))}
      </ol>
      {request.value.at(-1)?.isCompacted && <p class="quiet-text">Older values were removed by a compaction.</p>}
      {showMore !== null && (
        <button type="button" class="text" onClick={showMore}>
          Older values
        </button>
      )}
    </>
  );
}

function Value({ value, isCurrent }: { readonly value: LiveValue; readonly isCurrent: boolean }): JSX.Element {
  const { text, isText, sizeBytes, revision, lease } = value;
  const shownBytes = isText ? new TextEncoder().encode(text).length : text.length / 2;
  const details = [
    isCurrent ? 'now' : '',
    `revision ${formatCount(revision)}`,
    isText ? '' : 'binary, in hexadecimal',
    shownBytes < sizeBytes ? `the first ${formatCount(shownBytes)} of ${formatCount(sizeBytes)} bytes` : '',
    lease === null ? '' : `lease ${lease}`,
  ];
  return (
    <li class={isCurrent ? 'present' : ''}>
      <pre>{text === '' ? <i>empty</i> : text}</pre>
      <small>{details.filter((detail) => detail !== '').join(', ')}</small>
    </li>
  );
}
