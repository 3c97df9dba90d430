/**
 * Measures which branches the searches reach: `npm run hunt:coverage -- --core 8 --server 12`, in minutes of processor
 * time. It runs an instrumented copy of the built packages. `--resume FILE` adds up several runs.
 */
import { cpSync, existsSync, globSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import type { CampaignReport } from '@polder/testing';
import { HITS_GLOBAL, instrument, type Probe } from './branch-probes.ts';

const ROOT = join(import.meta.dirname, '..');
/** The copy is inside the repository, so that it finds the installed dependencies. */
const COPY = join(ROOT, 'coverage', `hunt-${process.pid}`);
const PACKAGES = ['core', 'resilience', 'client', 'server', 'testing'];
const FOLDERS = [
  'core/src/consensus',
  'core/src/driver',
  'core/src/log',
  'server/src/host',
  'server/src/store',
  'server/src/transport',
];
const SERVER_TIME_SHARES = {
  randomFaults: 0.38,
  aimedFaults: 0.38,
  embeddedState: 0.1,
  brokenLinks: 0.08,
  divergedMember: 0.06,
};
/** The tests run the low seeds. */
const FIRST_SEED = 1001;
const MAX_SEEDS = 1_000_000;

interface Progress {
  readonly nextSeeds: Record<string, number>;
  readonly reachedIds: readonly string[];
}

function createInstrumentedCopy(): Probe[] {
  mkdirSync(join(COPY, 'node_modules/@polder'), { recursive: true });
  cpSync(join(ROOT, 'tsconfig.base.json'), join(COPY, 'tsconfig.base.json'));
  cpSync(join(ROOT, 'test/support'), join(COPY, 'test/support'), { recursive: true });
  for (const name of PACKAGES) {
    cpSync(join(ROOT, 'packages', name), join(COPY, 'packages', name), { recursive: true });
    symlinkSync(join(COPY, 'packages', name), join(COPY, 'node_modules/@polder', name), 'junction');
  }
  const rewrite = (file: string, change: (text: string) => string) => {
    const path = join(COPY, 'packages', file);
    writeFileSync(path, change(readFileSync(path, 'utf8')));
  };
  // The server imports core by name, and must get the instrumented sources instead of the build.
  rewrite('core/package.json', (text) => text.replace(/\.\/dist\/([^"]+)\.js"/g, './src/$1.ts"'));
  const added: Probe[] = [];
  for (const folder of FOLDERS) {
    for (const name of globSync('**/*.ts', { cwd: join(COPY, 'packages', folder) }).sort()) {
      const file = `${folder}/${name}`;
      if (!file.endsWith('.test.ts')) rewrite(file, (text) => instrument(file, text, added));
    }
  }
  return added;
}

function importCopy(file: string) {
  return import(pathToFileURL(join(COPY, 'packages', file)).href);
}

function readProcessorMinutes(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 60e6;
}

function parseMinutes(option: 'core' | 'server'): number {
  const minutes = Number(options[option]);
  if (minutes >= 0) return minutes;
  throw new Error(`Invalid value "${options[option]}" for --${option}. Use a number of minutes, such as 8.`);
}

async function search(name: string, scenario: unknown, minutes: number): Promise<void> {
  const { run } = await importCopy('testing/dist/index.js');
  const deadline = readProcessorMinutes() + minutes;
  const from = nextSeeds[name] ?? FIRST_SEED;
  const onSeed = () => readProcessorMinutes() < deadline;
  const { seeds, violations }: CampaignReport = await run(scenario, { from, seeds: MAX_SEEDS, onSeed });
  console.log(`${name}: ${seeds} seeds from ${from}`);
  for (const { seed, rule, sentence } of violations) {
    console.log(`${name}: seed ${seed} violates "${rule}": ${sentence}`);
    process.exitCode = 1;
  }
  nextSeeds[name] = from + seeds;
  for (const [index, { id }] of probes.entries()) if (hits[index] === 1) reached.add(id);
  if (options.resume) writeFileSync(options.resume, JSON.stringify({ nextSeeds, reachedIds: [...reached] }));
}

function printReport(): void {
  console.log('\nUnreached branches and functions, without those nested in them:');
  for (const { id, parent, file, line, label } of probes) {
    if (!reached.has(id) && (!parent || reached.has(parent.id))) console.log(`packages/${file}:${line} ${label}`);
  }
  console.log('\nReached branches:');
  for (const folder of FOLDERS) {
    const branches = probes.filter(({ file, isBranch }) => isBranch && file.startsWith(`${folder}/`));
    const count = branches.filter(({ id }) => reached.has(id)).length;
    console.log(`${folder}: ${count} of ${branches.length} (${Math.round((100 * count) / branches.length)}%)`);
  }
}

const { values: options } = parseArgs({
  options: {
    core: { type: 'string', default: '8' },
    server: { type: 'string', default: '12' },
    resume: { type: 'string' },
  },
});
const coreMinutes = parseMinutes('core');
const serverMinutes = parseMinutes('server');
const { nextSeeds, reachedIds }: Progress =
  options.resume && existsSync(options.resume)
    ? JSON.parse(readFileSync(options.resume, 'utf8'))
    : { nextSeeds: {}, reachedIds: [] };
const reached = new Set(reachedIds);

process.on('exit', () => rmSync(COPY, { recursive: true, force: true }));
const probes = createInstrumentedCopy();
const hits = new Uint8Array(probes.length);
Object.assign(globalThis, { [HITS_GLOBAL]: hits });

if (coreMinutes > 0) {
  const { SEARCHES } = await importCopy('core/src/verification/protocols/catalog.ts');
  const names = Object.keys(SEARCHES);
  for (const name of names) await search(name, SEARCHES[name](), coreMinutes / names.length);
}
if (serverMinutes > 0) {
  const scenarios = await importCopy('server/test/hunt/scenarios.ts');
  for (const [name, share] of Object.entries(SERVER_TIME_SHARES)) {
    await search(name, scenarios[name], serverMinutes * share);
  }
}
printReport();
