import { VectorClock } from '@polder/core/clocks';

// Clocks are immutable: tick and merge return new ones.
const alice = VectorClock.empty.tick('alice').tick('alice');
const bob = VectorClock.empty.tick('bob');
console.log(`alice ${alice} and bob ${bob} are ${alice.compare(bob)}`);

// Bob receives a message with Alice's clock. The receipt is an event, too.
const received = bob.merge(alice).tick('bob');
console.log(`alice ${alice} is ${alice.compare(received)} bob ${received}`);

// Alice continues without hearing from Bob.
const later = alice.tick('alice');
console.log(`alice ${later} and bob ${received} are ${later.compare(received)}`);
