/** Web Worker that simulates a fleet of clients calling one service. Each simulation takes a few tenths of a second. */
import { type FleetOptions, simulateFleet } from '@polder/resilience/fleet/internal';

addEventListener('message', ({ data }: MessageEvent<FleetOptions>) => postMessage(simulateFleet(data)));
