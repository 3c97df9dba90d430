/**
 * Converts a program's actions into the events of a story (the report of a failed run). Also determines how a crash
 * changed the program's files.
 */
import type { ProgramAction, SourceLine } from '../program-action.ts';
import type { ClientOperation } from '../workloads/index.ts';
import type { StoryEvent } from './step.ts';

type Data = string | Uint8Array;
type FileAction = Extract<ProgramAction<Data>, { type: 'file' }>;
type ReadFile = (path: string) => Uint8Array | null;

/** Data up to this length is shown in full. */
const MAX_UNTRUNCATED_LENGTH = 240;
/**
 * When data is shortened, this many characters are kept at each end, and on each side of every position that
 * `#shorten` selects.
 */
const CONTEXT_CHARACTERS = 40;
const MAX_EXCERPTS = 4;
/** Number of recent operations whose keys and values stay visible in shortened data. */
const RECENT_OPERATIONS = 6;

/** What is known of a file that a program has changed. */
interface ChangedFile {
  /** The lines of program source that last changed the file. */
  lines: readonly SourceLine[];
  /** Whether the file belongs to a database. If so, reports show only its size. */
  readonly isInternal: boolean;
  /** Whether an fsync has begun or completed since the last write. */
  sync: Extract<StoryEvent, { type: 'lost' }>['sync'];
}

/** The actions of all members of one run. */
export class ProgramActionLog {
  /** The keys and values of the latest operations, newest first. */
  #recentKeysAndValues: readonly (readonly string[])[] = [];
  /**
   * The most recent data of each file or request, per member. New data is compared with it to find the first
   * difference.
   */
  readonly #latestData = new Map<string, string>();
  readonly #changedFiles = new Map<number, Map<string, ChangedFile>>();
  /** The contents of each member's changed files, captured just before the member crashed. */
  readonly #contentsBeforeCrash = new Map<number, ReadonlyMap<string, Uint8Array | null>>();

  onOperation({ key, value }: ClientOperation): void {
    const words = JSON.stringify([key, value]).match(/[\p{L}\p{N}_-]+/gu) ?? [];
    this.#recentKeysAndValues = [words.filter((word) => word !== 'null'), ...this.#recentKeysAndValues].slice(
      0,
      RECENT_OPERATIONS,
    );
  }

  /** Records the action, and returns it with its data shortened to a string that fits in a failure report. */
  add(member: number, action: ProgramAction<Data>, lines: readonly SourceLine[]): ProgramAction {
    if (action.type === 'file' && action.error === undefined) this.#onFile(member, action, lines);
    if (!('data' in action) || action.data === undefined) return action as ProgramAction;
    const fullText = action.type === 'file' ? decodeText(action.data) : toReadable(action.data);
    const dataKey = `${member} ${action.type} ${'path' in action ? action.path : 'line' in action ? action.line : ''}`;
    const data = this.#shorten(fullText, this.#latestData.get(dataKey));
    this.#latestData.set(dataKey, fullText);
    return { ...action, data };
  }

  /** Call this just before a member crashes, and `findLosses` afterwards. */
  beforeCrash(member: number, readFile: ReadFile): void {
    const paths = [...(this.#changedFiles.get(member)?.keys() ?? [])];
    this.#contentsBeforeCrash.set(member, new Map(paths.map((path) => [path, readFile(path)])));
  }

  /** Returns an event for each file that the crash has changed. */
  findLosses(member: number, readFile: ReadFile): StoryEvent[] {
    const losses: StoryEvent[] = [];
    for (const [path, { lines, sync, isInternal }] of this.#changedFiles.get(member) ?? []) {
      const [oldBytes, newBytes] = [this.#contentsBeforeCrash.get(member)?.get(path) ?? null, readFile(path)];
      if (!this.#contentsBeforeCrash.has(member) || areBytesEqual(oldBytes, newBytes)) continue;
      const formatBytes = (bytes: Uint8Array): string => (isInternal ? `[${bytes.length} bytes]` : decodeText(bytes));
      const [oldText, newText] = [oldBytes, newBytes].map((bytes) => (bytes === null ? undefined : formatBytes(bytes)));
      const before = oldText === undefined ? null : this.#shorten(oldText, newText);
      const after = newText === undefined ? null : this.#shorten(newText, oldText);
      losses.push({ type: 'lost', path, before, after, sync, lines });
    }
    this.#contentsBeforeCrash.delete(member);
    return losses;
  }

  #onFile(member: number, { action, path, to, isInternal = false }: FileAction, lines: readonly SourceLine[]): void {
    const files = this.#changedFiles.get(member) ?? new Map<string, ChangedFile>();
    this.#changedFiles.set(member, files);
    const changedFile = files.get(path);
    if (action === 'read') return;
    if (action === 'sync' || action === 'begin to sync') {
      if (changedFile !== undefined && changedFile.sync !== 'done')
        changedFile.sync = action === 'sync' ? 'done' : 'begun';
    } else if (action === 'rename' && to !== undefined) {
      files.set(
        to,
        changedFile === undefined || changedFile.sync === 'done' ? { lines, isInternal, sync: 'done' } : changedFile,
      );
      files.delete(path);
    } else {
      files.set(path, { lines, isInternal, sync: action === 'remove' ? 'done' : 'none' });
    }
  }

  /**
   * Shortens a long string. Keeps both ends, the first difference from `baseline`, and the values of recent operations.
   */
  #shorten(text: string, baseline: string | undefined): string {
    if (text.length <= MAX_UNTRUNCATED_LENGTH) return text;
    let commonLength = 0;
    while (baseline !== undefined && commonLength < text.length && text[commonLength] === baseline[commonLength])
      commonLength++;
    const wordPositions = this.#recentKeysAndValues
      .flat()
      .map((word) => text.search(new RegExp(`(?<!\\w)${word}(?!\\w)`, 'u')));
    const positions = [...new Set([commonLength, ...wordPositions])]
      .filter((position) => position > 0 && position < text.length)
      .slice(0, MAX_EXCERPTS);
    let [excerpt, end] = ['', 0];
    for (const position of [0, ...positions.sort((a, b) => a - b), text.length]) {
      const start = Math.max(end, position - CONTEXT_CHARACTERS);
      excerpt += (start > end ? '…' : '') + text.slice(start, position + CONTEXT_CHARACTERS);
      end = position + CONTEXT_CHARACTERS;
    }
    return excerpt;
  }
}

/** Decodes bytes as UTF-8 if they are valid. Otherwise each non-ASCII byte becomes U+FFFD. */
function decodeText(data: Data): string {
  if (typeof data === 'string') return data;
  const escaped = Array.from(data, (byte) => `%${byte.toString(16).padStart(2, '0')}`).join('');
  try {
    return decodeURIComponent(escaped);
  } catch {
    return Array.from(data, (byte) => (byte < 128 ? String.fromCharCode(byte) : '\ufffd')).join('');
  }
}

/**
 * Makes data readable. Data that is mostly binary is replaced by its size. Text is stripped of colour codes and
 * indentation. File contents bypass this function, so that the effects of a crash stay visible.
 */
function toReadable(data: Data): string {
  const text = decodeText(data)
    .replace(/\p{Cc}\[[\d;]*m/gu, '')
    .replace(/\n +/g, ' ');
  const unprintableCount = text.match(/[^\P{Cc}\n\r\t]|\ufffd/gu)?.length ?? 0;
  return unprintableCount > 8 && unprintableCount * 3 > text.length ? `[${data.length} bytes]` : text;
}

function areBytesEqual(a: Uint8Array | null, b: Uint8Array | null): boolean {
  if (a === null || b === null) return a === b;
  return a.length === b.length && a.every((byte, i) => byte === b[i]);
}
