import { VectorClock } from '@polder/core/clocks';

// Clocks are immutable: tick and merge return new ones.
const alice = VectorClock.empty.tick('alice').tick('alice');
const bob = VectorClock.empty.tick('bob');
console.log(`alice ${alice} and bob ${bob} are ${alice.compare(bob)}`);

// Bob receives a message with Alice's clock. The receipt is an event, too.
const bobLater = bob.merge(alice).tick('bob');
console.log(`alice ${alice} is ${alice.compare(bobLater)} bob ${bobLater}`);

// Alice continues without hearing from Bob.
const aliceLater = alice.tick('alice');
console.log(`alice ${aliceLater} and bob ${bobLater} are ${aliceLater.compare(bobLater)}`);
