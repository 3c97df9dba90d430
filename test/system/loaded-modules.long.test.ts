/**
 * Checks that server processes never load verification-only code: the simulator, the collection of injected bugs (the
 * zoo), and the fault-injecting disk and clock used by `polder chaos`.
 */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join, relative, resolve, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { connect } from '@polder/client';
import { temporaryDirectory } from '@polder/test-support/directories';
import { freePort } from '@polder/test-support/ports';
import { root } from '@polder/test-support/tree';
import { expect, onTestFinished, test } from 'vitest';

const POLDER = join(root, 'packages/cli/bin/polder.js');
const HOOK = new URL('loaded-modules.fixture.ts', import.meta.url).href;
const VERIFICATION_ONLY = /^packages\/(core\/src\/verification|cli\/src\/(chaos|simulate)|testing)\//;

/** Records which modules one Node process loads. */
class ModuleLog {
  readonly #file = join(temporaryDirectory(), 'modules');
  readonly flags = ['--import', HOOK];
  readonly options = { cwd: root, env: { ...process.env, MODULE_LOG: this.#file } };

  /**
   * Returns the source files of the loaded modules. For a bundled chunk, these are the sources listed in its source
   * map.
   */
  sources(): string[] {
    const urls = new Set(readFileSync(this.#file, 'utf8').match(/^file:.*/gm));
    return [...urls]
      .map((url) => fileURLToPath(url))
      .flatMap((file) => {
        if (!existsSync(`${file}.map`)) return [file];
        const { sources } = JSON.parse(readFileSync(`${file}.map`, 'utf8')) as { sources: string[] };
        return sources.map((source) => resolve(dirname(file), source));
      })
      .map((file) => relative(root, file).replaceAll(sep, '/'));
  }
}

async function sourcesLoadedBy(program: string): Promise<string[]> {
  const log = new ModuleLog();
  await promisify(execFile)(process.execPath, [...log.flags, '--input-type=module', '--eval', program], log.options);
  return log.sources();
}

test('positive control: the module log detects the bug zoo when it is imported', async () => {
  const sources = await sourcesLoadedBy(`import '@polder/core/protocols/internal';`);
  expect(sources.filter((path) => VERIFICATION_ONLY.test(path))).toContainEqual(expect.stringContaining('/zoo/'));
});

test('@polder/testing loads the simulator, but none of the protocols', async () => {
  const sources = await sourcesLoadedBy(`import '@polder/testing';`);
  expect(sources).toContain('packages/core/src/verification/simulation/simulation.ts');
  const protocolCode =
    /^packages\/core\/src\/(verification\/protocols|consensus\/(raft|paxos|pbft)|driver\/pbft|kv|registers)\//;
  expect(sources.filter((path) => protocolCode.test(path))).toEqual([]);
});

test('a program that embeds a member loads no verification code', async () => {
  const sources = await sourcesLoadedBy(`
    import '@polder/client';
    import '@polder/server/sqlite';
    import { startMember } from '@polder/server';
    const member = await startMember({ name: 'm1', members: [{ name: 'm1', id: 1, clientPort: 0 }] });
    await member.put('key', 'value');
    await member.close();
  `);
  expect(sources).toContain('packages/core/src/consensus/raft/raft.ts');
  expect(sources.filter((path) => VERIFICATION_ONLY.test(path))).toEqual([]);
});

test('polder serve loads no verification code', async () => {
  const log = new ModuleLog();
  const endpoint = `127.0.0.1:${await freePort()}`;
  const members = `m1=1@127.0.0.1:${await freePort()}/${endpoint}`;
  const serveArgs = [
    'serve',
    '--name',
    'm1',
    '--members',
    members,
    '--data',
    temporaryDirectory(),
    '--stop-with-stdin',
  ];
  const member = spawn(process.execPath, [...log.flags, POLDER, ...serveArgs], {
    ...log.options,
    stdio: ['pipe', 'ignore', 'inherit'],
  });
  onTestFinished(() => void member.kill('SIGKILL'));
  const exitPromise = once(member, 'exit');
  const store = await connect([endpoint], { timeout: '60s' });
  await store.put('key', 'value');
  await store.close();
  member.stdin.end();
  expect(await exitPromise).toEqual([0, null]);

  const sources = log.sources();
  expect(sources).toContain('packages/core/src/consensus/raft/raft.ts');
  expect(sources.filter((path) => VERIFICATION_ONLY.test(path))).toEqual([]);
});
