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
      throw new CommandError(ExitCode.unknown, `Cannot write to ${directory}: ${systemReason(cause)}. ${advice}`, {
        cause,
      });
    }
  }

  /** The directory of the members' data and logs. */
  get membersDirectory(): string {
    return join(this.#directory, 'members');
  }

  /** The path of the script that reproduces the injected faults. */
  get script(): string {
    return join(this.#directory, 'faults.json');
  }

  get timeline(): string {
    return join(this.#directory, 'timeline.shiviz');
  }

  get history(): string {
    return join(this.#directory, 'history.jsonl');
  }

  /** The path of the events that the workload's processes recorded. */
  get events(): string {
    return join(this.#directory, 'events.jsonl');
  }

  /** The path of the result, as JSON. */
  get result(): string {
    return join(this.#directory, 'result.json');
  }

  writeScript({ members, faults }: FaultScript, slowdown: number): void {
    const steps = faults.map(({ atUs, fault }) =>
      JSON.stringify({ atUs: Math.round(atUs * slowdown), do: 'fault', fault }),
    );
    writeFileSync(this.script, `{\n  "members": ${members},\n  "script": [\n    ${steps.join(',\n    ')}\n  ]\n}\n`);
  }

  write(record: ChaosRecord, result: string): void {
    if ('history' in record) writeFileSync(this.history, formatHistory([...record.history]));
    else writeFileSync(this.events, record.workload.events.map((event) => `${JSON.stringify(event)}\n`).join(''));
    writeFileSync(this.timeline, record.timeline);
    writeFileSync(this.result, `${result}\n`);
  }

  removeMembers(): void {
    rmSync(this.membersDirectory, { recursive: true, force: true });
  }
}
