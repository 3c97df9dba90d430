/** Contract tests for the recipes (locks, elections, queues and so on). The recipes depend only on `BasicStore`. */
import { describe } from 'vitest';
import { fleetContract } from './fleet-contract.ts';
import { followContract } from './follow-contract.ts';
import { historyContract } from './history-contract.ts';
import { jobContract } from './job-contract.ts';
import { electionContract } from './lead-contract.ts';
import { lockContract } from './lock-contract.ts';
import { managementContract } from './management-contract.ts';
import { queueContract } from './queue-contract.ts';
import { serviceRegistryContract } from './service-registry-contract.ts';
import { stepsContract } from './steps-contract.ts';
import { transactContract } from './transact-contract.ts';
import { valueContract } from './value-contract.ts';
import { waitsContract } from './waits-contract.ts';
import type { StartFixture } from './world.ts';

export function recipeContract(name: string, start: StartFixture): void {
  describe(`on ${name}`, () => {
    describe.concurrent('a lock', () => lockContract(start));
    describe.concurrent('an election', () => electionContract(start));
    describe.concurrent('`follow`', () => followContract(start));
    describe.concurrent('a registration', () => serviceRegistryContract(start));
    describe.concurrent('a value', () => valueContract(start));
    describe.concurrent('coordination between processes', () => fleetContract(start));
    describe.concurrent('a queue', () => queueContract(start));
    describe.concurrent('a job', () => jobContract(start));
    describe.concurrent('the steps of a job', () => stepsContract(start));
    describe.concurrent('the waits of a job', () => waitsContract(start));
    describe.concurrent('the history of a job', () => historyContract(start));
    describe.concurrent('managing jobs', () => managementContract(start));
    describe.concurrent('a transaction', () => transactContract(start));
  });
}
