import { expect, it, vi } from 'vitest';
import { entry } from '../../test/consensus/replica-harness.ts';
import { PolderError } from '../base/error.ts';
import { initialConfiguration } from '../consensus/configuration.ts';
import { KvStateMachine } from '../kv/state-machine.ts';
import type { DiskOperation } from '../world/world.ts';
import { StateKeeper } from './state-keeper.ts';

/** Creates the keeper of a running member with a durable store. */
function createKeeper() {
  const stateMachine = new KvStateMachine();
  stateMachine.apply(entry(1, 1));
  const operations: DiskOperation[] = [];
  const monotonicUs = vi.fn(() => 0);
  const onEvent = vi.fn();
  const options = {
    stateMachine,
    durable: { quarantine() {} },
    repairs: true,
    world: { clock: { monotonicUs } },
    clients: { onEvent },
  };
  const port = {
    electionTimeoutUs: 1_000_000,
    nextToken: () => 1_000,
    submit: (operation: DiskOperation) => operations.push(operation),
    status: () => ({ firstIndex: 2, configuration: initialConfiguration([1, 2, 3]) }),
    getRecoveredLog: () => null,
  };
  return { keeper: new StateKeeper(options as never, port as never), operations, monotonicUs, onEvent };
}

it('further damage during a repair starts no second one', () => {
  const { keeper, onEvent } = createKeeper();
  for (const page of [1, 2]) keeper.onDamage(new PolderError('CorruptStore', `Page ${page} is damaged.`));
  expect(onEvent.mock.calls).toMatchObject([[{ type: 'damageFound', repairs: true }]]);
});

it('a copy of the store that does not fit is removed, and retried only after a backoff', () => {
  const { keeper, operations, monotonicUs } = createKeeper();
  const request = () => keeper.onEffect({ type: 'readSnapshot', to: 2, index: 0, offset: 0, lengthMax: 1_024 });
  request();
  keeper.onDisk(operations.length, { type: 'error', code: 'ENOSPC', message: 'full' });
  request();
  expect(operations.at(-1)?.type).toBe('remove');
  monotonicUs.mockReturnValue(60_000_000);
  request();
  expect(operations.at(-1)?.type).toBe('append');
});
