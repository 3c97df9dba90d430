/** Web Worker that simulates fleets off the main thread. Each takes a few tenths of a second. */
import { type FleetOptions, simulateFleet } from '@polder/resilience/fleet';

addEventListener('message', ({ data }: MessageEvent<FleetOptions>) => postMessage(simulateFleet(data)));
