export type {
  MemberOutput,
  Message,
  Participant,
  ParticipantsOptions,
  Self,
  StateInvariant,
  States,
} from './participant.ts';
export type { ParticipantStatus } from './process.ts';
export { type ParticipantTypes, participants } from './protocol.ts';
export { Storage as ParticipantStorage } from './storage.ts';
