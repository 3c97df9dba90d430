/** Finds writes to data that other steps use. A violation often names the victim of such a write, and not its author. */
import type { StoryStep } from './step.ts';

/** Keys, prefixes of keys, and whole databases or files, whose rows a story cannot tell apart. */
interface Accesses {
  readonly used: readonly string[];
  readonly written: readonly string[];
}

const NO_ACCESS: Accesses = { used: [], written: [] };
/** The gRPC calls of the store. Their data begins with a key, and that of a `Txn` has several. */
const STORE_CALLS = ['Range', 'Put', 'DeleteRange', 'Txn'];
const READ_ONLY_STATEMENT = /^\W*(?:select|begin|commit|rollback)\b/i;

/** Returns a predicate for the steps that write what any of `steps` reads or writes. */
export function findInterference(steps: readonly StoryStep[]): (step: StoryStep) => boolean {
  const used = [...new Set(steps.flatMap((step) => listAccesses(step).used))];
  const overlaps = (name: string): boolean => used.some((each) => covers(each, name) || covers(name, each));
  return (step) => listAccesses(step).written.some(overlaps);
}

/** A story does not know whether a name is a key or a prefix, except that `o1` is hardly a prefix of `o10`. */
function covers(prefix: string, key: string): boolean {
  return key === prefix || (key.startsWith(prefix) && /[^\p{L}\p{N}]$/u.test(prefix));
}

function listAccesses({ event }: StoryStep): Accesses {
  if (event.type !== 'did') return NO_ACCESS;
  const { deed } = event;
  const access = (names: readonly string[], isWrite: boolean): Accesses => ({
    used: names,
    written: isWrite ? names : [],
  });
  if (deed.type === 'recipe') return { used: deed.keys ?? [], written: deed.writtenKeys ?? [] };
  if (deed.type === 'command') return access([deed.target], !READ_ONLY_STATEMENT.test(deed.data));
  if (deed.type === 'file') return access([deed.path], deed.action !== 'read');
  if (deed.type !== 'request' || !STORE_CALLS.includes(deed.line)) return NO_ACCESS;
  return access(deed.data.split(' ', deed.line === 'Txn' ? undefined : 1), deed.line !== 'Range');
}
