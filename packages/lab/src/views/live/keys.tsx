/** Lets the user browse the store's keys like folders, and view each key's past values. */
import { useSignal } from '@preact/signals';
import type { JSX } from 'preact';
import type { LiveHistory, LiveKey, LiveKeys, LiveValue } from '../../../live-api.d.ts';
import { Icon } from '../../page/icons.tsx';
import { formatCount } from '../format-numbers.ts';
import { type Connection, encodeBase64Url } from './connection.ts';
import { RequestStatus, useRequest } from './request-status.tsx';

interface KeysProps {
  readonly connection: Connection;
}

export function Keys({ connection }: KeysProps): JSX.Element {
  const prefix = useSignal('');
  const selectedKey = useSignal<LiveKey | null>(null);
  if (selectedKey.value !== null)
    return <History connection={connection} entry={selectedKey.value} onClose={() => (selectedKey.value = null)} />;
  return (
    <>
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
      <KeyPage
        key={prefix.value}
        connection={connection}
        prefix={prefix.value}
        from={null}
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

interface PageProps extends KeysProps {
  readonly prefix: string;
  readonly from: string | null;
  readonly onOpen: (row: LiveKey) => void;
}

/** Shows one page of keys, with a button that loads the next page. */
function KeyPage({ connection, prefix, from, onOpen }: PageProps): JSX.Element {
  const showsNextPage = useSignal(false);
  const query = { prefix: encodeBase64Url(prefix), ...(from === null ? {} : { from }) };
  const request = useRequest(() => connection.get<LiveKeys>('keys', query), `${prefix} ${from}`).value;
  if (request.type !== 'loaded') return <RequestStatus state={request} />;
  const { rows, next } = request.value;
  return (
    <>
      {rows.length === 0 && from === null && (
        <p class="quiet-text">{prefix === '' ? 'There are no keys.' : 'No key begins with this prefix.'}</p>
      )}
      <ul class="keys">
        {rows.map((row) => (
          <li key={row.id}>
            <button type="button" onClick={() => onOpen(row)}>
              <span class="key">{row.text.slice(prefix.length) || row.text}</span>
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
      {next !== null && !showsNextPage.value && (
        <button type="button" class="text" onClick={() => (showsNextPage.value = true)}>
          More keys
        </button>
      )}
      {next !== null && showsNextPage.value && (
        <KeyPage connection={connection} prefix={prefix} from={next} onOpen={onOpen} />
      )}
    </>
  );
}

interface HistoryProps extends KeysProps {
  readonly entry: LiveKey;
  readonly onClose: () => void;
}

function History({ connection, entry: { id, text }, onClose }: HistoryProps): JSX.Element {
  const refreshCount = useSignal(0);
  return (
    <>
      <div class="opened">
        <button type="button" class="round quiet" aria-label="Back to the keys" onClick={onClose}>
          <Icon name="back" />
        </button>
        <h2>{text}</h2>
        <button type="button" class="round quiet" aria-label="Read again" onClick={() => refreshCount.value++}>
          <Icon name="repeat" />
        </button>
      </div>
      <Values key={refreshCount.value} connection={connection} id={id} before={null} />
    </>
  );
}

/** Shows one page of a key's past values, with a button that loads older values. */
function Values({
  connection,
  id,
  before,
}: KeysProps & { readonly id: string; readonly before: number | null }): JSX.Element {
  const showsNextPage = useSignal(false);
  const query = { key: id, ...(before === null ? {} : { before: String(before) }) };
  const request = useRequest(() => connection.get<LiveHistory>('key', query), `${id} ${before}`).value;
  if (request.type !== 'loaded') return <RequestStatus state={request} />;
  const { values, before: olderPageCursor, isCompacted } = request.value;
  return (
    <>
      {values.length === 0 && before === null && <p class="quiet-text">This key was deleted.</p>}
      <ol class="values">
        {values.map((value, i) => (
          <Value key={value.revision} value={value} isCurrent={before === null && i === 0} />
        ))}
      </ol>
      {isCompacted && <p class="quiet-text">Older values were removed by a compaction.</p>}
      {olderPageCursor !== null && !showsNextPage.value && (
        <button type="button" class="text" onClick={() => (showsNextPage.value = true)}>
          Older values
        </button>
      )}
      {olderPageCursor !== null && showsNextPage.value && (
        <Values connection={connection} id={id} before={olderPageCursor} />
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
