/**
 * `polder compare`: measures each protocol in the simulator, one after the other. A user's module can add a protocol by
 * exporting it as `contestant`.
 */
import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { COMPARED_PROTOCOLS, type ProtocolMeasurements } from '@polder/core/protocols/internal';
import { type ComparedProtocol, measureProtocol } from '@polder/core/simulation';
import { ExitCode, messageOf, usageError } from '../../exit-code.ts';
import type { Terminal } from '../../terminal.ts';
import { ProgressLine } from '../progress-line.ts';
import { drawGrowthChart } from './growth-chart.ts';
import { formatComparison } from './table.ts';

export interface CompareFlags {
  /** Path of a module that exports an additional protocol. */
  readonly with?: string;
  readonly svg?: string;
  readonly markdown?: boolean;
  readonly json?: boolean;
}

export async function compare(flags: CompareFlags, terminal: Terminal): Promise<ExitCode> {
  const customProtocols = flags.with === undefined ? [] : [await loadCustomProtocol(flags.with)];
  let currentStep = '';
  const progress = new ProgressLine(terminal, () => currentStep);
  const results: ProtocolMeasurements[] = [];
  try {
    for (const protocol of [...COMPARED_PROTOCOLS, ...customProtocols]) {
      const steps = measureProtocol(protocol);
      let step = steps.next();
      while (step.done !== true) {
        currentStep = `${protocol.name}: ${step.value}`;
        // Yields to the event loop, so that the progress line updates.
        await setImmediate();
        step = steps.next();
      }
      results.push(step.value);
    }
  } finally {
    progress.end();
  }
  if (flags.svg !== undefined) await writeFile(flags.svg, drawGrowthChart(results));
  terminal.data(flags.json === true ? JSON.stringify(results) : formatComparison(results, flags.markdown === true));
  return ExitCode.ok;
}

async function loadCustomProtocol(file: string): Promise<ComparedProtocol> {
  const path = resolve(file);
  if (!existsSync(path)) throw usageError(`${file} does not exist. Use a module that exports a \`contestant\`.`);
  let module: { readonly contestant?: Partial<ComparedProtocol> };
  try {
    module = await import(pathToFileURL(path).href);
  } catch (cause) {
    throw usageError(`Cannot load ${file}: ${messageOf(cause)}`, cause);
  }
  const { contestant } = module;
  const hasRequiredFields =
    typeof contestant?.protocol === 'function' &&
    typeof contestant.write === 'function' &&
    Array.isArray(contestant.sizes);
  if (hasRequiredFields && contestant.sizes?.length !== 0) return contestant as ComparedProtocol;
  throw usageError(
    `${file} must export a \`contestant\` with name, protocol, write and sizes (docs/reference/benchmarks.md).`,
  );
}
