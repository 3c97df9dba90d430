/** The files that `polder lab` serves in addition to the page, and the URL fragment that opens them. */
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { CommandError, ExitCode, systemReason } from '../exit-code.ts';
import type { ServedScenario } from './scenario-code.ts';

export interface ServedFiles {
  /** The URL fragment, with its `#`. */
  readonly fragment: string;
  /** The files by path. The paths are unguessable, so only someone with the full URL can read them. */
  readonly files: ReadonlyMap<string, Buffer>;
}

/** Throws a `CommandError` if the file cannot be read. */
export function prepareFiles(file: string | null, scenario: ServedScenario | null): ServedFiles {
  const files = new Map<string, Buffer>();
  const params: string[] = [];
  if (scenario !== null) {
    const path = `scenario-${randomUUID()}.js`;
    files.set(`/${path}`, scenario.code);
    params.push(`own=${scenario.members}`, 'seed=1', `scenario=${encodeURIComponent(scenario.name)}`, `code=${path}`);
  }
  if (file !== null) {
    const path = `file-${randomUUID()}`;
    files.set(`/${path}`, readUserFile(file));
    params.push(`view=${encodeURIComponent(`${path}/${basename(file)}`)}`);
  }
  const view = file === null ? 'cluster' : 'runs';
  return { fragment: params.length === 0 ? '' : `#${view}?${params.join('&')}`, files };
}

function readUserFile(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (cause) {
    throw new CommandError(ExitCode.usage, `Cannot read ${path}: ${systemReason(cause)}`, { cause });
  }
}
