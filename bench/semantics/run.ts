/** Tests every library in every scenario. Each test runs in its own process, because a library may hang or crash. */
import { execFile } from 'node:child_process';
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { Verdict } from './scenarios.ts';
import { scenarios } from './scenarios.ts';

export const LIBRARIES = ['polder', 'cockatiel', 'opossum', 'p-retry'] as const;

const SCENARIO_RUNNER = fileURLToPath(new URL('run-scenario.ts', import.meta.url));
const execFileAsync = promisify(execFile);

/** The scenario's verdict, or a description of how the process died. Null if the library lacks the feature. */
export type Result = Verdict | { readonly died: string };

export interface Row {
  readonly id: string;
  readonly rule: string;
  readonly results: Readonly<Record<string, Result>>;
}

export async function compareSemantics(): Promise<Row[]> {
  const rows: Row[] = [];
  for (const [index, { id, rule }] of scenarios.entries()) {
    const results: Record<string, Result> = {};
    for (const library of LIBRARIES) results[library] = await runScenario(library, index);
    rows.push({ id, rule, results });
  }
  return rows;
}

export function formatSemantics(rows: readonly Row[]): string {
  const names = LIBRARIES.map((name) => (name === 'polder' ? 'Polder' : `${name} ${readVersion(name)}`));
  const lines = [`| | rule | ${names.join(' | ')} |`, `|---|---|${LIBRARIES.map(() => '---|').join('')}`];
  for (const { id, rule, results } of rows) {
    lines.push(`| ${id} | ${rule} | ${LIBRARIES.map((name) => formatCell(results[name] ?? null)).join(' | ')} |`);
  }
  return lines.join('\n');
}

function formatCell(result: Result): string {
  if (result === null) return '–';
  if ('died' in result) return `**no**: ${result.died}`;
  return result.holds ? 'yes' : `**no**: ${result.seen}`;
}

async function runScenario(library: string, index: number): Promise<Result> {
  try {
    const { stdout } = await execFileAsync(process.execPath, [SCENARIO_RUNNER, library, String(index)], {
      timeout: 20_000,
    });
    return JSON.parse(stdout) as Verdict;
  } catch (error) {
    const { stderr, killed } = error as { stderr?: string; killed?: boolean };
    if (killed === true) return { died: 'the process hangs' };
    const line = /^(?:\w*Error): (.+)$/m.exec(stderr ?? '')?.[1];
    return { died: `the process crashes with "${line ?? 'an error'}"` };
  }
}

function readVersion(name: string): string {
  const require = createRequire(import.meta.url);
  const main = require.resolve(name);
  const folder = `node_modules/${name}/`;
  const root = main.slice(0, main.lastIndexOf(folder) + folder.length);
  return (require(`${root}package.json`) as { version: string }).version;
}
