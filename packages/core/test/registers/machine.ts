import { text, utf8 } from '../../src/base/bytes.ts';
import { type RegisterOutcome, RegistersHost } from '../../src/registers/index.ts';
import type { SimulatedDisk } from '../../src/verification/simulation/world/disk.ts';
import type { DiskOperation, World } from '../../src/world/world.ts';

/** A single-member cluster whose disk completes one operation per `step`. */
export class HostHarness {
  readonly disk: SimulatedDisk;
  readonly host: RegistersHost;
  readonly outcomes = new Map<number, RegisterOutcome>();
  readonly completedOperations: DiskOperation[] = [];
  readonly #queue: { readonly token: number; readonly operation: DiskOperation }[] = [];
  stopError: Error | null = null;

  constructor(disk: SimulatedDisk, nowMs: () => number) {
    this.disk = disk;
    const world: World = {
      clock: { monotonicUs: () => nowMs() * 1_000, wallMs: nowMs, wakeAt: () => {} },
      network: { send: () => {} },
      disk: { submit: (token, operation) => this.#queue.push({ token, operation }) },
      random: { next: () => 0, below: () => 0 } as never,
    };
    this.host = new RegistersHost({
      member: 1,
      members: [1],
      directory: 7,
      world,
      segmentBytes: 600,
      checkpoint: { growthBytesMin: 1_000, pieceBytes: 150 },
      onAnswer: (id, outcome) => this.outcomes.set(id, outcome),
      onStopped: (error) => {
        this.stopError = error;
      },
    });
    this.host.start();
  }

  /** Completes one disk operation and runs one iteration of the host. Returns false when no disk operation is left. */
  step(): boolean {
    const next = this.#queue.shift();
    if (next !== undefined) {
      this.completedOperations.push(next.operation);
      this.host.onDisk(next.token, this.disk.execute(next.operation));
    }
    this.host.turn();
    return this.#queue.length > 0;
  }

  /** Completes all pending disk operations without running an iteration of the host. */
  completeDiskOperations(): void {
    for (const { token, operation } of this.#queue.splice(0)) {
      this.host.onDisk(token, this.disk.execute(operation));
    }
  }

  runUntilIdle(): void {
    while (this.step()) {}
    if (this.stopError !== null) throw this.stopError;
  }

  write(id: number, key: string, value: string): void {
    const options = { level: 'eventual', degradeTo: null, timeoutUs: 1_000_000, token: null } as const;
    this.host.request(id, { type: 'write', key, value: utf8(value), tag: null, ...options });
  }

  read(key: string): string | null {
    const options = { level: 'eventual', degradeTo: null, timeoutUs: 1_000_000, token: null } as const;
    this.host.request(-1, { type: 'read', key, ...options });
    this.host.turn();
    const outcome = this.outcomes.get(-1);
    return outcome?.type === 'read' && outcome.value !== null ? text(outcome.value) : null;
  }
}
