import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { utf8 } from '../base/bytes.ts';
import { compareCodeUnits, compareUtf8 } from './code-unit-order.ts';

it('encoded text compares with any string as its code units do', async () => {
  const characters = ['a', '\0', '\x7f', 'é', '\u07ff', '€', '\uffee', '😀', '😁', '\u{10ffff}'];
  const textOf = (units: string[]) => fc.string({ unit: fc.constantFrom(...units), maxLength: 3 });
  const property = fc.property(textOf(characters), textOf([...characters, '\ud83d', '\ude00']), (stored, probe) => {
    const bytes = utf8(`..${stored}.`);
    expect(Math.sign(compareUtf8(bytes, 2, bytes.length - 1, probe))).toBe(compareCodeUnits(stored, probe));
  });
  await fc.assert(property, { numRuns: 5_000 });
});
