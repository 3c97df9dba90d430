export type {
  Message,
  Participant,
  ParticipantsOptions,
  Self,
  StateInvariant,
  States,
} from './participant.ts';

export { type ParticipantTypes, participants } from './protocol.ts';
export { Storage as ParticipantStorage } from './storage.ts';
