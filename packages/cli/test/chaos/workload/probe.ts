/** A single-process workload that records the observable effects of each fault. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Workload } from '../../../src/chaos/workload/workload.ts';

export default {
  processes: 1,
  async run({ endpoints, ending, record, nowMs }) {
    while (!ending.aborted) {
      const isReachable = await fetch(`http://${endpoints[0]}/health`).then(
        (response) => response.text().then(() => true),
        () => false,
      );
      record(isReachable ? 'ok' : 'fail', 'look', { wallAheadMs: Date.now() - nowMs() });
      if (process.env['MISTAKES'] === 'yes') throw new Error('The probe gives up.');
      await sleep(20);
    }
  },
  check: ({ events }) => ({ findings: [], summary: [`${events.length} looks`] }),
} satisfies Workload;
