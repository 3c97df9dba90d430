/**
 * The process that starts workflows of three steps, runs them and awaits them. Arguments: `polder` or `dbos`, an address,
 * and optionally the checkout whose client runs.
 */
import { callsPerSecond } from '../callers.ts';
import { importClient } from '../checkouts.ts';

export interface Turn {
  readonly inFlight: number;
  readonly durationMs: number;
}

type RunWorkflow = (order: number) => Promise<number>;
type RunStep = (name: string, run: () => Promise<number>) => Promise<number>;

const WORKER_CONCURRENCY = 64;

async function runThreeSteps(step: RunStep, order: number): Promise<number> {
  const reserved = await step('reserve', async () => order + 1);
  const charged = await step('charge', async () => reserved + 1);
  return step('ship', async () => charged + 1);
}

async function startPolder(address: string, checkout?: string): Promise<RunWorkflow> {
  const { connect } = await importClient(checkout);
  const queue = (await connect(address)).queue<number, number>('orders');
  void queue.work((job) => runThreeSteps((name, run) => job.step(name, run), job.value), {
    concurrency: WORKER_CONCURRENCY,
  });
  return async (order) => queue.result((await queue.add(order, { keepResult: '1h' })).id);
}

/** DBOS calls its workflow directly, without a queue. */
async function startDbos(systemDatabaseUrl: string): Promise<RunWorkflow> {
  const { DBOS } = await import('@dbos-inc/dbos-sdk');
  const step: RunStep = (name, run) => DBOS.runStep(run, { name });
  const workflow = DBOS.registerWorkflow((order: number) => runThreeSteps(step, order), { name: 'order' });
  DBOS.setConfig({ name: 'orders', systemDatabaseUrl, logLevel: 'error', enableOTLP: false });
  await DBOS.launch();
  return workflow;
}

const [system, address = '', checkout] = process.argv.slice(2);
const runWorkflow = await (system === 'polder' ? startPolder(address, checkout) : startDbos(address));

async function runAndCheck(order: number): Promise<void> {
  if ((await runWorkflow(order)) !== order + 3) throw new Error(`The workflow for ${order} has a wrong result.`);
}

process.on('message', ({ inFlight, durationMs }: Turn) => {
  void callsPerSecond(runAndCheck, inFlight, durationMs).then((rate) => process.send?.(rate));
});
process.on('disconnect', () => process.exit());
process.send?.(0);
