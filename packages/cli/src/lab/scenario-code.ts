/** Bundles a user's scenario into one file that a browser can run. */
import { isBuiltin } from 'node:module';
import { basename } from 'node:path';
import { CommandError, ExitCode, messageOf } from '../exit-code.ts';
import { polderCommand, shellQuote } from '../shell-command.ts';
import type { ScenarioSource } from '../simulate/scenarios.ts';
import { Interrupted, withThreads } from '../simulate/threads/worker-thread.ts';

type ScenarioFile = Extract<ScenarioSource, { readonly type: 'file' }>;

export interface ServedScenario {
  readonly name: string;
  readonly members: number;
  /** A module that exports the scenario as `scenario`. */
  readonly code: Buffer;
}

/** Throws a `CommandError` if the file exports no scenario, or if the scenario cannot run in a browser. */
export async function bundleScenario(source: ScenarioFile, signal: AbortSignal): Promise<ServedScenario> {
  // Load the scenario in a worker thread, as `polder hunt` does, so that both commands report the same errors.
  const { emptyReport, members, canRewind } = await withThreads(1, signal, ([thread]) =>
    (thread as NonNullable<typeof thread>).run<'describe'>({ type: 'describe', source, seedToHash: null }),
  ).catch((error) => {
    if (error instanceof Interrupted)
      throw new CommandError(ExitCode.failure, 'Interrupted before the page was ready.');
    throw error;
  });
  if (!canRewind) {
    const problem = `The lab cannot run ${source.path}, because its members use promises or are whole programs.`;
    const reason = 'The lab rewinds by copying the state of the members, and a pending promise cannot be copied.';
    const advice = 'writes a page with an interactive timeline for each violation';
    const command = `${polderCommand()} hunt --scenario ${shellQuote(source.path)}${source.exportName === 'default' ? '' : ` --export ${shellQuote(source.exportName)}`}`;
    throw new CommandError(ExitCode.usage, `${problem} ${reason} Instead, this command ${advice}: ${command}`);
  }
  return { name: emptyReport.scenario, members, code: await bundle(source) };
}

const ENTRY = '\0scenario';

async function bundle({ path, exportName }: ScenarioFile): Promise<Buffer> {
  const { rolldown } = await import('rolldown');
  const exportSpecifier = exportName === 'default' ? exportName : JSON.stringify(exportName);
  const entry = `export { ${exportSpecifier} as scenario } from ${JSON.stringify(path)};`;
  const plugin = {
    name: 'scenario',
    resolveId: (id: string) => (id === ENTRY ? id : null),
    load: (id: string) => (id === ENTRY ? entry : null),
  };
  try {
    const build = await rolldown({ input: ENTRY, platform: 'browser', plugins: [plugin], logLevel: 'silent' });
    // With the source map, the browser's debugger shows the original source.
    const { output } = await build.generate({ format: 'esm', codeSplitting: false, sourcemap: 'inline' });
    await build.close();
    const { code, imports } = output[0];
    if (imports.length > 0) throw new Error(describeMissingImports(imports));
    return Buffer.from(code);
  } catch (cause) {
    throw new CommandError(ExitCode.usage, `${basename(path)} cannot run in a browser: ${messageOf(cause)}`, {
      cause,
    });
  }
}

function describeMissingImports(imports: readonly string[]): string {
  const builtins = imports.filter(isBuiltin);
  return builtins.length > 0
    ? `it imports ${builtins.join(', ')}, which only Node has. Move the scenario to a file without that import.`
    : `it imports ${imports.join(', ')}, which is not installed.`;
}
