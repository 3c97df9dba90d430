import { expect, onTestFinished, test, vi } from 'vitest';
import { detectNodeDefects } from './node-defects.ts';
import { toBindings } from './parameters.ts';

/** Returns the warnings on a Node that binds `undefined`, or on one that refuses it. */
function listWarnings(text: string, values: unknown[], bindsUndefined: boolean): unknown[] {
  const defects = detectNodeDefects();
  const actual = { ...defects };
  Object.assign(defects, { bindsUndefined });
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => void (warn.mockRestore(), Object.assign(defects, actual)));
  toBindings(text, values);
  return warn.mock.calls.map(([message]) => /parameter (.*) has no value/.exec(String(message))?.[1]);
}

test.each([
  ['select ?, ?', [1, undefined], 'number 2'],
  ['select :city', [{ city: undefined }], 'city'],
  ['select :city, ?', [{ city: 1 }, undefined], 'number 1'],
  ['select ?1', [{ 1: undefined }], '1'],
])('where Node binds undefined as NULL, "%s" warns of it', (text, values, parameter) => {
  expect(listWarnings(text, values, true)).toEqual([parameter]);
});

test('null causes no warning', () => {
  expect(listWarnings('select :name, ?', [{ name: null }, null], true)).toEqual([]);
});

test('where Node refuses undefined, its error is enough', () => {
  expect(listWarnings('select 1, ?', [undefined], false)).toEqual([]);
});
