/** The process that starts workflows of three steps, runs them and awaits them. Arguments: `polder` or `dbos`, and an address. */
import { callsPerSecond } from '../callers.ts';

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

async function startPolder(endpoints: string): Promise<RunWorkflow> {
  const { connect } = await import('@polder/client');
  const queue = (await connect(endpoints.split(','))).queue<number, number>('orders');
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

const [system, address = ''] = process.argv.slice(2);
const runWorkflow = await (system === 'polder' ? startPolder(address) : startDbos(address));

async function runAndCheck(order: number): Promise<void> {
  if ((await runWorkflow(order)) !== order + 3) throw new Error(`The workflow for ${order} has a wrong result.`);
}

process.on('message', ({ inFlight, durationMs }: Turn) => {
  void callsPerSecond(runAndCheck, inFlight, durationMs).then((rate) => process.send?.(rate));
});
process.on('disconnect', () => process.exit());
process.send?.(0);
