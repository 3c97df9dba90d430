/** Calls under load: what retries make of a short outage, and what jitter and bulkheads do. */
import type { Room } from '../../page/rooms.ts';
import { OwnTime } from '../controls/own-time.tsx';
import { Stage } from './stage.tsx';
import { Words } from './words.tsx';
import './load.css';

export const room: Room = { Words, Stage, Time: OwnTime };
