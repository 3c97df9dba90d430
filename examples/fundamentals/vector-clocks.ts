import { VectorClock } from '@polder/core/clocks';

// Clocks are immutable: tick and merge return new ones.
const aliceSends = VectorClock.empty.tick('alice');
const bobWorks = VectorClock.empty.tick('bob');
console.log(`${aliceSends} and ${bobWorks} are ${aliceSends.compare(bobWorks)}`);

// Bob receives a message with Alice's clock. The receipt is an event, too.
const merged = bobWorks.merge(aliceSends);
const bobReceives = merged.tick('bob');
console.log(`${aliceSends} happens before ${bobReceives}: ${aliceSends.happensBefore(bobReceives)}`);

// Alice continues without hearing from Bob.
const aliceWorks = aliceSends.tick('alice');
console.log(`${aliceWorks} and ${bobReceives} are ${aliceWorks.compare(bobReceives)}`);
