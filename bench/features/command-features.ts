/** The `polder` command. Each row includes the start of its process. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Cluster } from '../kv/cluster.ts';
import { type Feature, type Features, fill, type Trial, times } from './feature.ts';
import { fillRegisters } from './store-features.ts';

interface HistoryShape {
  readonly processes: number;
  readonly keys: number;
  /** Repeated values give a read several writes that could explain it. */
  readonly values: number;
  /** How many writes in a thousand have an unknown outcome, and so stay concurrent with all later operations. */
  readonly unknownPerMille: number;
}

function writeInput({ directory }: Trial, name: string, lines: readonly string[]): string {
  const file = join(directory, name);
  writeFileSync(file, `${lines.join('\n')}\n`);
  return file;
}

/** Records processes that call a real register. Each operation takes effect at a random moment before it returns. */
function drawHistory({ size, below }: Trial, shape: HistoryShape): string[] {
  const registers = new Map<string, number>();
  const events: object[] = [];
  const pending = new Map<
    number,
    { process: number; f: string; key: string; value: number | null; isApplied?: true }
  >();
  const processIds = times(shape.processes, (index) => index);
  for (let started = 0; started < size || pending.size > 0;) {
    const index = below(shape.processes);
    const call = pending.get(index);
    if (call === undefined) {
      if (started++ >= size) continue;
      const value = below(2) === 0 ? null : below(shape.values);
      const next = {
        process: processIds[index] as number,
        f: value === null ? 'read' : 'write',
        key: `k${below(shape.keys)}`,
        value,
      };
      pending.set(index, next);
      events.push({ type: 'invoke', ...next });
    } else if (call.isApplied === undefined) {
      if (call.f === 'write') registers.set(call.key, call.value as number);
      pending.set(index, { ...call, value: registers.get(call.key) ?? null, isApplied: true });
    } else {
      const isUnknown = call.f === 'write' && below(1_000) < shape.unknownPerMille;
      if (isUnknown) processIds[index] = call.process + shape.processes;
      events.push({ ...call, isApplied: undefined, type: isUnknown ? 'info' : 'ok' });
      pending.delete(index);
    }
  }
  return events.map((event) => JSON.stringify(event));
}

const checking = (size: number, shape: HistoryShape): Feature => ({
  size,
  unit: 'operation',
  prepare(trial) {
    const file = writeInput(trial, 'history.jsonl', drawHistory(trial, shape));
    return () => trial.polder('check', file);
  },
});

const tracing = (command: string): Feature => ({
  size: 500,
  unit: 'event',
  prepare(trial) {
    const { VectorClock } = trial.load('@polder/core/clocks');
    const clocks = times(10, () => VectorClock.fromJson({}));
    const lines = times(trial.size, (index) => {
      const [process, sender] = [trial.below(10), trial.below(30)];
      const own = clocks[process] as (typeof clocks)[0];
      clocks[process] = own.merge(clocks[sender] ?? own).tick(`p${process}`);
      return `event ${index}\np${process} ${String(clocks[process])}`;
    });
    const file = writeInput(trial, 'events.log', lines);
    return () => trial.polder('trace', command, file);
  },
});

const listing = (size: number, write: typeof fillRegisters, toArgs: (prefix: string) => string[]): Feature => ({
  size,
  unit: 'key',
  async prepare(trial) {
    const { prefix } = await write(trial);
    return () => trial.polder(...toArgs(prefix), '--endpoints', trial.address);
  },
});

export const COMMAND_FEATURES: Features = {
  'get-prefix': listing(500, fill, (prefix) => ['get', prefix, '--prefix']),
  'get-json': listing(500, fill, (prefix) => ['get', prefix, '--prefix', '--json']),
  'registers-list': listing(100, fillRegisters, (prefix) => ['registers', 'list', prefix]),
  'snapshot-restore': {
    size: 500,
    unit: 'key',
    async prepare(trial) {
      const { load, directory, resources, polder, checkout } = trial;
      const cluster = resources.adopt(await Cluster.start({ name: 'polder', members: 1, checkout }), (own) =>
        own.stop(),
      );
      const address = cluster.addresses.join();
      await fill(trial, resources.use(await load('@polder/client').connect(address)));
      const file = join(directory, 'backup');
      await polder('snapshot', 'save', file, '--endpoints', address);
      return () => polder('snapshot', 'restore', file, '--data', join(directory, 'data'), '--members', '1');
    },
  },
  check: checking(500, { processes: 5, keys: 100, values: 1e9, unknownPerMille: 0 }),
  'check-concurrent': checking(200, { processes: 20, keys: 1, values: 1e9, unknownPerMille: 0 }),
  'check-unknown': checking(200, { processes: 5, keys: 1, values: 1e9, unknownPerMille: 20 }),
  'check-repeated-values': checking(200, { processes: 10, keys: 1, values: 5, unknownPerMille: 5 }),
  'trace-summary': tracing('summary'),
  'trace-diagram': tracing('diagram'),
};
