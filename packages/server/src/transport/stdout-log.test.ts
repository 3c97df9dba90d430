import { expect, test } from 'vitest';
import { BoundedLog } from './stdout-log.ts';

function createPipe(freeBytes: number) {
  const pipe = { freeBytes, text: '', code: 'EAGAIN' };
  const log = new BoundedLog((bytes) => {
    if (pipe.freeBytes === 0) throw Object.assign(new Error('cannot write'), { code: pipe.code });
    const part = bytes.subarray(0, pipe.freeBytes);
    pipe.freeBytes -= part.length;
    pipe.text += Buffer.from(part).toString();
    return part.length;
  }, 20);
  return { pipe, log };
}

test('while the pipe is full, whole lines are buffered up to a limit; drops are reported later', async () => {
  const { pipe, log } = createPipe(10);
  for (let line = 0; line < 100; line++) log.write(`line ${line}\n`);
  pipe.freeBytes = Number.POSITIVE_INFINITY;
  await expect.poll(() => pipe.text).toContain('dropped');
  log.write('later\n');
  const lines = pipe.text.trimEnd().split('\n');
  expect(lines.toSpliced(5, 1)).toEqual(['line 0', 'line 1', 'line 2', 'line 3', 'line 4', 'later']);
  expect(JSON.parse(lines[5] ?? '')).toMatchObject({ level: 40, droppedLines: 95 });
});

test('the flush at exit times out on a full pipe, and succeeds once the pipe has room', () => {
  const { pipe, log } = createPipe(0);
  log.write('last\n');
  log.flushSync(1);
  pipe.freeBytes = 100;
  log.flushSync(1);
  expect(pipe.text).toBe('last\n');
});

test('a line written to a closed pipe is dropped without an error', () => {
  const { pipe, log } = createPipe(0);
  pipe.code = 'EPIPE';
  log.write('lost\n');
  pipe.freeBytes = 100;
  log.write('next\n');
  expect(pipe.text).toBe('next\n');
});
