import { fileURLToPath } from 'node:url';
import { DottedVersionVectorSet, VectorClock } from '@polder/core/clocks';
import { PolderError } from '@polder/core/internal';
import { NotLeaderError, OperationError } from '@polder/server';
import { rolldown } from 'rolldown';
import { expect, test } from 'vitest';

async function loadCopy(path: string) {
  const bundle = await rolldown({ input: fileURLToPath(new URL(`../../packages/${path}`, import.meta.url)) });
  const { output } = await bundle.generate();
  return import(/* @vite-ignore */ `data:text/javascript,${encodeURIComponent(output[0].code)}`);
}

test('an error of another copy is an instance of its class and its base classes, and of no subclass', async () => {
  const error = (await loadCopy('server/src/base/errors.ts')).stoppingError();
  const classes = [PolderError, OperationError, NotLeaderError, class extends OperationError {}];
  expect(classes.map((Class) => error instanceof Class)).toEqual([true, true, false, false]);
});

test('clocks and version sets of two copies compare and merge', async () => {
  const copy = await loadCopy('core/src/clocks/index.ts');
  const own = VectorClock.fromJson({ a: 2 });
  const other = copy.VectorClock.fromJson({ a: 1, b: 1 });
  expect(own.compare(other)).toBe('concurrent');
  for (const merged of [own.merge(other), other.merge(own)]) expect(String(merged)).toBe('{"a":2,"b":1}');
  const set = DottedVersionVectorSet.new(own, 'a', 'x').sync(copy.DottedVersionVectorSet.new(other, 'b', 'y'));
  expect(set.values()).toEqual(['x', 'y']);
});
