import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, existsSync, openSync } from 'node:fs';
import { expect, test } from 'vitest';

/** Logs in several turns of the event loop, because each failed write raises an error of its own. */
const PROGRAM = `
  const { resolveOptions } = await import(${JSON.stringify(new URL('../host/options.ts', import.meta.url))});
  const { logger } = resolveOptions(JSON.parse(process.argv[1]));
  for (let line = 0; line < 40; line++) {
    logger.warn('a warning');
    if (line % 2 === 0) await new Promise(setImmediate);
  }`;
const OUTPUTS = existsSync('/dev/full') ? ['closed', 'full'] : ['closed'];

test.each(OUTPUTS.flatMap((output) => [{}, { logLevel: 'info' }].map((options) => [output, options] as const)))(
  'a program whose output is %s outlives the warnings of a member with the options %j',
  async (output, options) => {
    const target = output === 'full' ? openSync('/dev/full', 'w') : 'pipe';
    const flags = [...process.execArgv, '--input-type=module', '--eval', PROGRAM, JSON.stringify(options)];
    const program = spawn(process.execPath, flags, { stdio: ['ignore', target, target], timeout: 60_000 });
    if (target !== 'pipe') closeSync(target);
    program.stdout?.destroy();
    program.stderr?.destroy();
    expect(await once(program, 'exit')).toEqual([0, null]);
  },
);
