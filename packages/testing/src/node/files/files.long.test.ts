/**
 * Tests of behaviour that cannot be compared with real Node: crashes, disk faults, and isolation from the real disk.
 */
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type Fault, scenario } from '@polder/core/simulation';
import { temporaryDirectory } from '@polder/test-support/directories';
import { describe, expect, it } from 'vitest';
import { runProgram } from '../../../test/node/run-program.ts';
import { play } from '../../runner/run.ts';
import { program } from '../program.ts';

const SEEDS = 60;
const folder = temporaryDirectory();
await mkdir(join(folder, 'views'));
await writeFile(join(folder, 'views/page'), 'own page');
await writeFile(join(folder, 'config'), 'own');

const POWER_CUT: Fault = { type: 'crash', member: 1, power: true };
const KILL: Fault = { ...POWER_CUT, power: false };

/**
 * Runs `setupCode`, injects the fault, restarts the member, and prints `probeExpression`. Repeats this for many seeds,
 * and returns the distinct outputs.
 */
async function collectOutcomes(
  setupCode: string,
  probeExpression: string,
  fault: Fault = POWER_CUT,
): Promise<string[]> {
  await writeFile(
    join(folder, 'program.mjs'),
    `import fs from 'node:fs';
     import fsp from 'node:fs/promises';
     const text = (file) => (fs.existsSync(file) ? fs.readFileSync(file, 'latin1') : 'missing');
     const sync = (file) => fs.fsyncSync(fs.openSync(file));
     if (process.env.LIFE === '1') { ${setupCode} } else console.log(${probeExpression});`,
  );
  const outcomes = new Set<string>();
  let incarnation = 0;
  const replicas = await program(join(folder, 'program.mjs'), {
    members: 1,
    operation: () => null,
    env: () => ({ LIFE: String(++incarnation) }),
    print: (line) => void outcomes.add(line.replace(/^.*? member 1: /, '')),
  });
  const crashScenario = scenario({ replicas });
  const script = [
    { atUs: 100_000, do: 'fault', fault },
    { atUs: 110_000, do: 'fault', fault: { type: 'restart', member: 1 } },
  ] as const;
  const trace = { polder: 'trace', version: 2, scenario: '', members: 1, troubleUs: 200_000, script } as const;
  for (let seed = 1; seed <= SEEDS; seed++) {
    incarnation = 0;
    const report = await play(crashScenario, seed, {
      trace: { ...trace, seed, frames: [], violation: null, hashes: [] },
    });
    expect(report.violation, `seed ${seed}`).toBeNull();
  }
  return [...outcomes].sort();
}

const WRITE_DURABLE_FILE = `fs.writeFileSync('a', 'old'); sync('a'); sync('.');`;

describe('a power loss', () => {
  it.each([
    [`await fsp.appendFile('a', '+', { flush: true })`],
    [`fs.appendFileSync('a', '+', { flush: true })`],
    [`await fsp.writeFile('a', ['old', '+'], { flush: true })`],
    [`await fsp.appendFile('a', '+', { flag: 'as' })`],
    [`fs.writeSync(fs.openSync('a', fs.constants.O_WRONLY | fs.constants.O_DSYNC), '+', 3)`],
    [`fs.createWriteStream('a', { flags: 'a', flush: true }).end('+')`],
  ])('keeps what is written by %s', async (write) => {
    expect(await collectOutcomes(WRITE_DURABLE_FILE + write, `text('a')`)).toEqual(['old+']);
  });

  it('may leave an overwritten file with its old content, no content or its new content', async () => {
    const outcomes = await collectOutcomes(
      `${WRITE_DURABLE_FILE} fs.writeFileSync('a', 'new');`,
      `'<' + text('a') + '>'`,
    );
    expect(outcomes).toEqual(expect.arrayContaining(['<old>', '<>', '<new>']));
  });

  it('keeps or loses each overwritten sector independently', async () => {
    const setupCode = `
      fs.writeFileSync('a', 'o'.repeat(1_536), { flush: true });
      sync('.');
      const fd = fs.openSync('a', 'r+');
      fs.writeSync(fd, 'n'.repeat(512), 0);
      fs.writeSync(fd, 'n'.repeat(512), 512);`;
    const outcomes = await collectOutcomes(setupCode, `text('a').replace(/(.)\\1{511}/g, '$1')`);
    expect(outcomes).toEqual(['nno', 'noo', 'ono', 'ooo']);
  });

  it('leaves a renamed directory intact, under its old or its new name', async () => {
    const setupCode = `
      fs.mkdirSync('d');
      for (const name of ['d/a', 'd/b']) fs.writeFileSync(name, '');
      sync('d');
      fs.renameSync('d', 'e');`;
    const probe = `fs.readdirSync('.', { recursive: true }).filter((name) => /^[de]/.test(name)).join()`;
    expect(await collectOutcomes(setupCode, probe)).toEqual(['d,d/a,d/b', 'e,e/a,e/b']);
  });

  it('leaves either the old or the new content after a rename replaces one of the program’s files', async () => {
    const setupCode = `fs.writeFileSync('next', 'new', { flush: true }); fs.renameSync('next', 'config');`;
    expect(await collectOutcomes(setupCode, `text('config')`)).toEqual(['new', 'own']);
  });

  it('never keeps a file while losing its parent directory', async () => {
    const setupCode = `fs.mkdirSync('d'); fs.writeFileSync('d/a', '');`;
    const outcomes = await collectOutcomes(setupCode, `fs.existsSync('d'), fs.existsSync('d/a')`);
    expect(outcomes).toEqual(['false false', 'true false', 'true true']);
  });
});

it('keeps all writes after a process crash without a power loss', async () => {
  expect(await collectOutcomes(`fs.writeFileSync('a', 'new');`, `text('a')`, KILL)).toEqual(['new']);
});

it('lets concurrent writes to one file interleave, as in Node', async () => {
  const setupCode = `await Promise.all([fsp.writeFile('a', 'long'), fsp.writeFile('a', 'S')]);`;
  expect(await collectOutcomes(setupCode, `text('a')`, KILL)).toEqual(['S', 'Song', 'long']);
});

describe('the files that ship with a program', () => {
  it('program files are readable, unlike the rest of the real disk', async () => {
    const probe = `text('config'), text(import.meta.dirname + '/views/page'), fs.readdirSync('.').join(), text('/etc/passwd')`;
    expect(await collectOutcomes('', probe)).toEqual(['own own page config,program.mjs,views missing']);
  });

  it('program files are modified only on the simulated disk, not on the real one', async () => {
    const setupCode = `
      fs.appendFileSync('config', '+');
      fs.renameSync('views', 'pages');
      fs.mkdirSync('views');
      fs.rmSync('program.mjs');`;
    const probe = `text('config'), fs.readdirSync('.', { recursive: true }).join()`;
    expect(await collectOutcomes(setupCode, probe, KILL)).toEqual(['own+ config,pages,views,pages/page']);
    expect(await readdir(folder, { recursive: true })).toEqual(['config', 'program.mjs', 'views', 'views/page']);
    expect(await readFile(join(folder, 'config'), 'utf8')).toBe('own');
  });
});

it('auto-creates missing directories that could be mount points, but none in the working directory', async () => {
  const { lines } = await runProgram(`
    import { readdir, writeFile } from 'node:fs/promises';
    await writeFile('/var/lib/service/state', '');
    console.log(await readdir('/var/lib'), await writeFile('data/state', '').catch((error) => error.code));
  `);
  expect(lines).toEqual(["1: [ 'service' ] ENOENT"]);
});

it('a full disk rejects appends, but allows overwrites', async () => {
  const setupCode = `
    fs.writeFileSync('a', 'old');
    setTimeout(() => {
      fs.writeFileSync('a', 'n', { flag: 'r+' });
      fs.appendFile('a', '+', (error) => console.log(error.message, text('a')));
    }, 150);`;
  const outcomes = await collectOutcomes(setupCode, '', { type: 'diskFull', member: 1, full: true });
  expect(outcomes).toEqual(['ENOSPC: no space left on device, write nld']);
});

it.each([
  [`fs.symlinkSync('a', 'b')`, 'node:fs.symlinkSync'],
  [`fs.copyFileSync('a', 'b', fs.constants.COPYFILE_FICLONE_FORCE)`, 'COPYFILE_FICLONE_FORCE'],
  [`fs.writeSync(fs.openSync('a', 'w'), 'x', 2 ** 40)`, 'A file of more than 1 GiB'],
])('rejects %s and names the unsupported feature', async (call, name) => {
  const { report } = await runProgram(`import fs from 'node:fs'; ${call};`);
  expect(report.violation?.sentence).toContain(`${name} is not simulated`);
});
