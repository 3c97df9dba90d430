import { execFile } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { describe, expect, test } from 'vitest';

const folder = fileURLToPath(new URL('.', import.meta.url));
const read = (path: string) => readFileSync(folder + path, 'utf8');
const runNode = (...args: string[]) => promisify(execFile)(process.execPath, args, { cwd: folder, timeout: 120_000 });

const page = read('../../docs/start/fundamentals.md');
const SAMPLE = /^```ts\n([^]*?)^```\n\n`npm run fundamentals -- ([\w-]+)`.*\n\n```text\n([^]*?)^```$/gm;
const samples = [...page.matchAll(SAMPLE)].map(([, source = '', name = '', output = '']) => ({ source, name, output }));
const findSample = (name: string) => samples.find((sample) => sample.name === name) ?? expect.unreachable(name);

describe('docs/start/fundamentals.md', () => {
  test('shows all seven programs', () => {
    const files = readdirSync(folder).filter((file) => /^(?!run\.)[\w-]+\.ts$/.test(file));
    expect(samples.map(({ name }) => `${name}.ts`).toSorted()).toEqual(files.toSorted());
    expect(files).toHaveLength(7);
  });

  test.each(samples)('shows the source of $name, which has only public imports', ({ name, source }) => {
    expect(source).toBe(read(`${name}.ts`));
    expect(source.match(/ from '(?!@polder\/|node:).*/g)).toBeNull();
  });

  test('links to lessons that exist', () => {
    const lessons = [...page.matchAll(/#lessons\/(\w+)/g)].map(([, lesson = '']) => lesson);
    const exists = (lesson: string) => existsSync(`${folder}../../packages/lab/src/views/lessons/lessons/${lesson}.ts`);
    expect(lessons.length).toBeGreaterThanOrEqual(7);
    expect(lessons.filter((lesson) => !exists(lesson))).toEqual([]);
  });
});

describe.concurrent('npm run fundamentals', () => {
  test('prints the documented output of each program, in the documented order', async () => {
    const { stdout, stderr } = await runNode('run.ts');
    expect(stdout.split(/^# .*\n/m).slice(1)).toEqual(samples.map(({ output }) => `${output}\n`));
    expect(stderr).toBe('');
  });

  test('runs one program by name', async () => {
    const { stdout } = await runNode('run.ts', 'retry');
    expect(stdout.replace(/^# .*\n/, '')).toBe(`${findSample('retry').output}\n`);
  });

  test('lists the valid names and runs nothing if a name is unknown', async () => {
    const names = expect.stringMatching(samples.map(({ name }) => `  ${name} .*`).join('\n')) as string;
    await expect(runNode('run.ts', 'retry', 'rafts')).rejects.toMatchObject({ code: 2, stdout: '', stderr: names });
  });

  test.each(['paxos', 'pbft'])('the Raft program prints the same output when switched to %s', async (protocol) => {
    const { source, output } = findSample('raft');
    const modifiedSource = source.replace("const consensus = 'raft';", `const consensus = '${protocol}';`);
    expect(modifiedSource).not.toBe(source);
    const { stdout } = await runNode('--input-type=module-typescript', '--eval', modifiedSource);
    expect(stdout).toBe(output);
  });
});
