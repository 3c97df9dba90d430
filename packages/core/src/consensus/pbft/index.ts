export { PbftClient, type PbftClientOptions } from './client.ts';
export { readPbftMessage, writePbftMessage } from './codec.ts';
export type { PbftEffect, PbftEvent, PbftOutbox, PbftStatus, Service, Signer } from './contract.ts';
export {
  type Checkpoint,
  type NewView,
  PBFT_MESSAGE_TYPES,
  type PbftMessage,
  type Reply,
  type Request,
  type Statement,
  type ViewChange,
  type Vote,
} from './message.ts';
export type { PbftLimits, PbftOptions, PbftSizes, PbftTiming } from './options.ts';
export { Pbft } from './pbft.ts';
export { decodePbftRecord, encodePbftRecord, type PbftRecord } from './record.ts';
export { PBFT_RULES, type PbftRules } from './rules.ts';
