import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { ByteReader, ByteWriter } from '../base/bytes.ts';
import { SESSION_WINDOW, SessionTable } from './sessions.ts';

function origin(sequence: number, acknowledgedThrough = 0, boot = 1, member = 1) {
  return { member, boot, sequence, acknowledgedThrough };
}

function serialize(table: SessionTable): Uint8Array {
  const writer = new ByteWriter();
  table.save(writer);
  return writer.finish();
}

describe('the session table', () => {
  test('admits a proposal once, however often and in whatever order it arrives (R27, S1)', async () => {
    await fc.assert(
      fc.property(fc.array(fc.integer({ min: 1, max: 20 }), { maxLength: 80 }), (arrivals) => {
        const table = new SessionTable();
        const seen = new Set<number>();
        for (const sequence of arrivals) {
          expect(table.admit(origin(sequence))).toBe(!seen.has(sequence));
          seen.add(sequence);
          for (let seq = 1; seq <= 20; seq++) expect(table.contains(1, 1, seq)).toBe(seen.has(seq));
        }
      }),
    );
  });

  test('rejects proposals that the proposing member has already acknowledged (R21, S2)', () => {
    const table = new SessionTable();
    expect(table.admit(origin(5, 4))).toBe(true);
    expect(table.admit(origin(3))).toBe(false);
    expect(table.admit(origin(6, 6))).toBe(false);
    expect(table.contains(1, 1, 6)).toBe(false);
    expect(table.admit(origin(6, 5))).toBe(true);
  });

  test("rejects late proposals from before a member's restart (S3)", () => {
    const table = new SessionTable();
    expect(table.admit(origin(1, 0, 1))).toBe(true);
    expect(table.admit(origin(1, 0, 2))).toBe(true);
    expect(table.admit(origin(2, 0, 1))).toBe(false);
    expect(table.contains(1, 2, 1)).toBe(true);
    expect(table.contains(1, 2, 2)).toBe(false);
  });

  test('keeps the sessions of different members apart (S4)', () => {
    const table = new SessionTable();
    expect(table.admit(origin(1, 0, 1, 1))).toBe(true);
    expect(table.admit(origin(1, 0, 1, 2))).toBe(true);
    expect(table.contains(3, 1, 1)).toBe(false);
  });

  test('rejects a sequence number beyond the window, and does not record it (S5)', () => {
    const table = new SessionTable();
    expect(table.admit(origin(SESSION_WINDOW + 1))).toBe(false);
    expect(table.contains(1, 1, SESSION_WINDOW + 1)).toBe(false);
    expect(table.admit(origin(SESSION_WINDOW))).toBe(true);
  });

  test('serializes equal sets of proposals identically, and behaves the same after save and load (S6)', async () => {
    await fc.assert(
      fc.property(fc.shuffledSubarray([1, 2, 3, 5, 6, 9], { minLength: 6 }), (order) => {
        const inOrderTable = new SessionTable();
        for (const sequence of [1, 2, 3, 5, 6, 9]) inOrderTable.admit(origin(sequence));
        const table = new SessionTable();
        for (const sequence of order) table.admit(origin(sequence));
        expect(serialize(table)).toEqual(serialize(inOrderTable));
        const copy = new SessionTable();
        const reader = new ByteReader(serialize(table));
        copy.load(reader);
        reader.end();
        for (const sequence of order) expect(copy.admit(origin(sequence))).toBe(false);
        expect(copy.admit(origin(4))).toBe(true);
      }),
    );
  });

  test('stays unchanged when it rejects a malformed table (S7)', () => {
    const table = new SessionTable();
    table.admit(origin(1));
    const writer = new ByteWriter();
    for (const value of [1, 7, 1, 4, 2, 8, 8]) writer.varint(value);
    expect(() => table.load(new ByteReader(writer.finish()))).toThrow(
      expect.objectContaining({ code: 'MalformedBytes' }),
    );
    expect(() => table.load(new ByteReader(new Uint8Array([9])))).toThrow(
      expect.objectContaining({ code: 'MalformedBytes' }),
    );
    expect(table.contains(1, 1, 1)).toBe(true);
  });
});
