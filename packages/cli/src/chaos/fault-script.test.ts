import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { parseScript, readScript } from './fault-script.ts';

const faultStep = (fault: object, atUs = 1): object => ({ atUs, do: 'fault', fault });
const scriptJson = (steps: readonly object[], fields: object = {}): string =>
  JSON.stringify({ ...fields, script: steps });

test('fills in defaults, and sorts the steps by time', () => {
  const text = scriptJson([
    faultStep({ type: 'crash', member: 3 }, 500),
    faultStep({ type: 'partition', links: [[2, 1]] }, 20),
    faultStep({ type: 'diskFull', member: 1 }, 30),
    faultStep({ type: 'clock', member: 1, stepMs: -60_000 }, 40),
  ]);
  expect(parseScript(text)).toEqual({
    members: 3,
    slowdown: 1,
    faults: [
      { atUs: 20, fault: { type: 'partition', shape: 'one-way', links: [[2, 1]] } },
      { atUs: 30, fault: { type: 'diskFull', member: 1, full: true } },
      { atUs: 40, fault: { type: 'clock', member: 1, driftPpm: 0, stepMs: -60_000 } },
      { atUs: 500, fault: { type: 'crash', member: 3, power: false } },
    ],
  });
});

test('allows faults on members that joined earlier in the script', () => {
  const text = scriptJson([
    faultStep({ type: 'join' }, 10),
    faultStep({ type: 'restartAll' }, 20),
    faultStep({ type: 'pause', member: 4 }, 30),
  ]);
  expect(parseScript(text).faults).toEqual([
    { atUs: 10, fault: { type: 'join' } },
    { atUs: 20, fault: { type: 'restartAll', how: 'stop' } },
    { atUs: 30, fault: { type: 'pause', member: 4 } },
  ]);
});

test('reads the faults of a simulator trace, and slows them down because real members have longer timeouts', () => {
  const path = new URL('../../../../test/traces/no-room-for-a-peers-snapshot.trace.json', import.meta.url);
  const { members, faults, slowdown } = readScript(fileURLToPath(path));
  expect([members, slowdown]).toEqual([3, 10]);
  expect(faults.map(({ fault }) => fault.type)).toEqual(['crash', 'restart', 'diskSlow', 'crash', 'diskFull']);
});

test.each([
  ['{"script": [', 'it is not JSON'],
  ['[]', 'it is not a JSON object'],
  ['{"members": 3}', 'it has no list "script"'],
  [scriptJson([]), 'it has no faults'],
  [scriptJson([faultStep({ type: 'heal' })], { members: 0 }), '"members" is 0, but must be an integer from 1 to 7'],
  [scriptJson([{ do: 'fault', fault: { type: 'heal' } }]), 'step 1 of its script needs "atUs"'],
  [scriptJson([{ atUs: 5, fault: { type: 'heal' } }]), 'step 1 of its script needs "do": "fault"'],
  [
    scriptJson([faultStep({ type: 'heal' }), faultStep({ type: 'explode', member: 1 })]),
    'step 2 of its script has the fault "explode"',
  ],
  [scriptJson([faultStep({ type: 'constructor' })]), 'Valid types: partition, heal'],
  [scriptJson([faultStep({ type: 'pause' })]), 'a pause, needs "member": an integer'],
  [scriptJson([faultStep({ type: 'pause', member: 4 })]), 'names member 4, but there are only 3'],
  [scriptJson([faultStep({ type: 'restartAll', how: 'softly' })]), 'needs "how": stop, kill or power'],
  [
    scriptJson([faultStep({ type: 'partition', links: [1, 2] })]),
    'needs "links": the links to cut, each as [from, to]',
  ],
  [scriptJson([faultStep({ type: 'diskSlow', member: 1, times: 'very' })]), 'needs "times": an integer from 1'],
])('rejects %s with an actionable message', (text, message) => {
  expect(() => parseScript(text)).toThrow(message);
});

test('fills in the defaults of process faults', () => {
  const text = scriptJson([
    faultStep({ type: 'cutOff', process: 2 }),
    faultStep({ type: 'shiftClock', process: 1, aheadMs: -5 }),
  ]);
  expect(parseScript(text, 2).faults.map(({ fault }) => fault)).toEqual([
    { type: 'cutOff', process: 2, how: 'silent' },
    { type: 'shiftClock', process: 1, driftPpm: 0, aheadMs: -5 },
  ]);
});

test.each([
  [{ type: 'killProcess', process: 1 }, 0, 'Name the workload with --workload'],
  [{ type: 'killProcess', process: 3 }, 2, 'names process 3, but there are only 2'],
  [{ type: 'cutOff', process: 1, members: [4] }, 2, 'names member 4, but processes reach only 3'],
  [{ type: 'cutOff', process: 1, how: 'gently' }, 2, 'needs "how": silent, answers or reset'],
  [{ type: 'pause', process: 1 }, 2, 'cannot name a process. Process faults are killProcess'],
])('rejects %j with %i processes', (fault, processes, message) => {
  expect(() => parseScript(scriptJson([faultStep(fault)]), processes)).toThrow(message);
});
