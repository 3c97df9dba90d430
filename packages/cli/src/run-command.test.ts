import { expect, test } from 'vitest';
import { runInProcess } from '../test/in-process.ts';

test.each([[['status']], [['member', 'list']], [['serve']]])(
  '%j does not print the value of an unknown option',
  async (command) => {
    const { code, stderr } = await runInProcess(...command, "--peer-secret=hunter2='\nhunter2");
    expect(code).not.toBe(0);
    expect(stderr).toContain("unknown option '--peer-secret'");
    expect(stderr).not.toContain('hunter2');
  },
);
