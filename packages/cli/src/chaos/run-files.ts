/** The paths in a run's directory, which holds the members' data during the run and the report afterwards. */
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { formatHistory } from '@polder/core/checkers';
import { CommandError, ExitCode, systemReason } from '../exit-code.ts';
import { makeDirectory } from '../files/make-directory.ts';
import type { ChaosRecord } from './chaos-run.ts';
import type { FaultScript } from './fault-script.ts';

export class RunFiles {
  readonly #directory: string;

  /** Removes what an earlier run left in this directory. */
  constructor(directory: string) {
    this.#directory = directory;
    try {
      rmSync(this.membersDirectory, { recursive: true, force: true });
      makeDirectory(this.membersDirectory);
    } catch (cause) {
      const advice = 'Choose a writable directory with --out.';
      throw new CommandError(ExitCode.usage, `Cannot write to ${directory}: ${systemReason(cause)}. ${advice}`, {
        cause,
      });
    }
  }

  /** The directory of the members' data and logs. */
  get membersDirectory(): string {
    return join(this.#directory, 'members');
  }

  /** The path of the script that reproduces the injected faults. */
  get scriptPath(): string {
    return join(this.#directory, 'faults.json');
  }

  get timelinePath(): string {
    return join(this.#directory, 'timeline.shiviz');
  }

  get historyPath(): string {
    return join(this.#directory, 'history.jsonl');
  }

  /** The path of the events that the workload's processes recorded. */
  get eventsPath(): string {
    return join(this.#directory, 'events.jsonl');
  }

  /** The path of the result, as JSON. */
  get resultPath(): string {
    return join(this.#directory, 'result.json');
  }

  writeScript({ members, faults }: FaultScript, slowdown: number): void {
    const steps = faults.map(({ atUs, fault }) =>
      JSON.stringify({ atUs: Math.round(atUs * slowdown), do: 'fault', fault }),
    );
    writeFileSync(
      this.scriptPath,
      `{\n  "members": ${members},\n  "script": [\n    ${steps.join(',\n    ')}\n  ]\n}\n`,
    );
  }

  writeReport(record: ChaosRecord, result: string): void {
    if ('history' in record) writeFileSync(this.historyPath, formatHistory([...record.history]));
    else writeFileSync(this.eventsPath, record.workload.events.map((event) => `${JSON.stringify(event)}\n`).join(''));
    writeFileSync(this.timelinePath, record.timeline);
    writeFileSync(this.resultPath, `${result}\n`);
  }

  removeMemberData(): void {
    rmSync(this.membersDirectory, { recursive: true, force: true });
  }
}
