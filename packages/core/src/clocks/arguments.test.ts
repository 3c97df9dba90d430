import { describe, expect, it } from 'vitest';
import { text, utf8 } from '../base/bytes.ts';
import { countRaces } from './event-log/races.ts';
import { spaceTimeText } from './event-log/space-time.ts';
import { compareHybridTimes } from './hybrid-clock.ts';
import * as clocks from './index.ts';
import { decodeVectorClock, parseVectorClock } from './vector-clock-codec.ts';

const { DottedVersionVectorSet, EventLog, EventRecorder, HybridClock, LamportClock, VectorClock } = clocks;

/** Casts an argument that only untyped JavaScript could pass. */
const untyped = (value?: unknown) => value as never;

function recordConversation() {
  const events: clocks.LoggedEvent[] = [];
  const sink = (event: clocks.LoggedEvent) => events.push(event);
  const alice = new EventRecorder({ process: 'alice', sink });
  const bob = new EventRecorder({ process: 'bob', sink });
  const sent = alice.send('greets');
  const concurrentEvent = bob.local('waits');
  const received = bob.receive(sent.clock, 'hears');
  return { alice, bob, events, sent, concurrentEvent, received, log: EventLog.from(events) };
}

describe('an invalid argument is rejected with a usage example', () => {
  const { alice, bob, events, sent, log } = recordConversation();
  const { clock } = sent;
  const hybrid = new HybridClock({ maxDriftMs: 5 });
  const set = DottedVersionVectorSet.empty<number>();
  const calls: [problem: string, call: () => unknown][] = [
    ['new VectorClock() takes no arguments', () => new VectorClock(untyped('a'), untyped(['a', 'b']))],
    ['entries must be a list, but is an object', () => VectorClock.from(untyped({ a: 1 }))],
    ['An entry must be [id, count], but is "a"', () => VectorClock.from(untyped(['a', 'b']))],
    ['The member id must be a well-formed string', () => clock.tick(untyped())],
    ['bytes, but is 1.', () => clock.tick(untyped(1))],
    ['id must be a string', () => clock.get(untyped(1))],
    ['value must be a plain object', () => VectorClock.fromJson(new Map([['a', 1]]))],
    ['value must be a plain object', () => VectorClock.fromJson(Promise.resolve({ a: 1 }))],
    ['merge takes one clock', () => Reflect.apply(clock.merge.bind(clock), null, [clock, clock])],
    ['other must be a VectorClock, but is an object', () => clock.merge(untyped({ a: 1 }))],
    ['other must be a VectorClock, but is missing', () => clock.compare(untyped())],
    ['json must be a string', () => parseVectorClock(untyped({ a: 1 }))],
    ['bytes must be a Uint8Array', () => decodeVectorClock(untyped('a'))],
    ['time must be a whole number', () => new LamportClock(untyped('a'))],
    ['options must be an object with maxDriftMs', () => new HybridClock(untyped())],
    ['physicalMs must be a whole number', () => hybrid.send(untyped())],
    ['remote must be a hybrid time', () => hybrid.receive(untyped(hybrid.send(1)), 1)],
    ['each time must be a hybrid time', () => compareHybridTimes(untyped(1), untyped(2))],
    ['context must be a VectorClock', () => set.update(untyped('a'), 'a', 1)],
    ['other must be a DottedVersionVectorSet', () => set.sync(untyped(clock))],
    ['options must be an object with process and sink', () => new EventRecorder(untyped('alice'))],
    ['options lacks sink', () => new EventRecorder(untyped({ process: 'alice' }))],
    ['text must be a string', () => alice.local(untyped())],
    ['details must be an object with key', () => alice.send('greets', untyped('bob'))],
    ['the received clock must be a VectorClock', () => bob.receive(untyped(sent), 'hears')],
    ['An EventLog is not created with new', () => new EventLog(untyped(events), untyped())],
    ['each item of events must be an event with process, clock and text', () => clocks.buildEventLog(untyped([clock]))],
    ['an id below 3, but is 3', () => log.past(3)],
    ['an id below 3, but is null', () => log.future(untyped(log.find('carol', 1)))],
    ['an id below 3, but is "alice:1"', () => log.compare(0, untyped('alice:1'))],
    ['no event of alice with the clock {"alice":2}', () => log.past({ ...sent, clock: clock.tick('alice') })],
    ['no event of alice with the clock {"alice":1,"bob":1}', () => log.past({ ...sent, clock: clock.tick('bob') })],
    ['sequence must be a whole number', () => log.find('alice', untyped())],
    ['log must be an EventLog', () => countRaces(untyped(clocks.buildEventLog(events)))],
    ['headers must be a plain object', () => clocks.injectClock(clock, untyped(new Map()))],
    ['clock must be a VectorClock', () => clocks.injectClock(untyped({}), untyped(clock))],
    ['headers must be a plain object, but is missing', () => clocks.extractClock(untyped())],
    ['an item of traces lacks label', () => clocks.writeShiViz(untyped(events))],
    ['bytes must be a Uint8Array, but is null', () => text(untyped(null))],
    ['text must be a string, but is 5', () => utf8(untyped(5))],
  ];

  it.each(calls)('%s', (expectedMessage, call) => {
    expect(call).toThrow(expectedMessage);
    expect(call).toThrow(/\. Usage: \S/);
    expect(call).toThrow(expect.objectContaining({ code: expect.stringMatching(/^Invalid/) as string }));
  });
});

it('a new vector clock is empty, and util.inspect shows a clock’s counts', () => {
  expect(new VectorClock().compare(VectorClock.empty)).toBe('equal');
  const clock = new VectorClock().tick('a');
  const inspect = Reflect.get(clock, Symbol.for('nodejs.util.inspect.custom')) as () => string;
  expect(inspect.call(clock)).toBe('VectorClock {"a":1}');
});

it('log queries accept a recorded event as well as its id', () => {
  const { log, sent, concurrentEvent, received } = recordConversation();
  expect([sent, concurrentEvent, received].map((event) => log.idOf(event))).toEqual([0, 1, 2]);
  expect([...log.past(received).events()]).toEqual([0, 1]);
  expect([...log.future(log.event(0)).events()]).toEqual([2]);
  expect([...log.concurrent(sent).events()]).toEqual([1]);
  expect([log.compare(sent, 0), log.compare(sent, received)]).toEqual(['equal', 'before']);
  expect(clocks.shortestChain(log, sent, received)).toEqual([0, 2]);
  expect(spaceTimeText(log)).toBe(spaceTimeText(log, 3));
});

it('EventLog.from throws if an event is missing', () => {
  const { events } = recordConversation();
  expect(() => EventLog.from(events.slice(1))).toThrow(/^The clock of the event "hears" of bob is wrong: /);
});
