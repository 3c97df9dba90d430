/** Serves the gRPC service `polder.registers.v1.Registers` (proto/polder/registers/v1/registers.proto). */

import {
  type Copies,
  DeleteRequest,
  type MessageFns,
  RangeRequest,
  RangeResponse,
  ReadRequest,
  ReadResponse,
  type Served,
  SiblingsResponse,
  StatusRequest,
  StatusResponse,
  type Terms,
  Level as WireLevel,
  WriteRequest,
  WriteResponse,
} from '@polder/client/internal/generated/polder/registers/v1/registers';
import type { Level } from '@polder/core/registers';
import { DEFAULT_TIMEOUT_US } from '@polder/core/registers/internal';
import { invalidRequest, RegisterError } from '../../registers/error.ts';
import type { RegistersClient, RegisterWriteResult } from '../../registers/registers-client.ts';
import type { Store } from '../../store/store.ts';
import { unary } from '../etcd/method.ts';
import type { GrpcMethod } from '../grpc/server.ts';
import { withGrpcErrors } from './grpc-failure.ts';
import { existsInKvStore } from './other-keyspace.ts';

const PATH = '/polder.registers.v1.Registers';

const DEFAULT_TIMEOUT_MS = DEFAULT_TIMEOUT_US / 1_000;
const DEADLINE_MARGIN_MS = 100;

/** Consistency levels by their numbers on the wire. */
const LEVELS: readonly (Level | undefined)[] = [undefined, 'weak', 'eventual', 'causal', 'strong'];

/** The abort signal and timeout of a call. The timeout is null if the client set no deadline. */
interface CallContext {
  readonly signal: AbortSignal;
  readonly timeoutMs: number | null;
}

/** Creates the service's methods. If `registers` is null, every call fails with `NotServed`. */
export function registersMethods(registers: RegistersClient | null, store: Store): [string, GrpcMethod][] {
  const requireRegisters = (terms?: Terms): RegistersClient => {
    if (registers === null) throw new RegisterError('NotServed', 'notApplied');
    if (terms !== undefined) checkPreconditions(registers, terms);
    return registers;
  };
  const requireReadable = (terms?: Terms): RegistersClient => requireCurrent(requireRegisters(terms));
  return [
    defineMethod('Read', ReadRequest, ReadResponse, async ({ key, terms }, call) => {
      const { value, tag, ...rest } = await requireReadable(terms).read(key, toOptions(terms, call));
      const isInKvStore = value === null && (await existsInKvStore(store, key));
      return {
        served: resultMetadataToWire(rest),
        value: value ?? undefined,
        tag: tag ?? undefined,
        isInStore: isInKvStore,
        ttlMs: withWireTtl(rest).ttlMs,
      };
    }),
    defineMethod(
      ['Write', 'WriteWithOptions'],
      WriteRequest,
      WriteResponse,
      async ({ key, value, terms, tag, context, ttlMs, copies }, call) => {
        const expiry = ttlMs === undefined ? {} : { ttlMs: Number(ttlMs) };
        const options = toOptions(terms, call, { tag, context, ...expiry, copies: copiesFromWire(copies) });
        const usesSiblings = context !== undefined;
        return writeResultToWire(
          await (usesSiblings
            ? requireRegisters(terms).writeSibling(key, value, options)
            : requireRegisters(terms).write(key, value, options)),
        );
      },
    ),
    defineMethod(
      ['Delete', 'DeleteWithOptions'],
      DeleteRequest,
      WriteResponse,
      async ({ key, terms, tag, context, copies }, call) => {
        const options = toOptions(terms, call, { tag, context, copies: copiesFromWire(copies) });
        const usesSiblings = context !== undefined;
        return writeResultToWire(
          await (usesSiblings
            ? requireRegisters(terms).deleteSiblings(key, options)
            : requireRegisters(terms).delete(key, options)),
        );
      },
    ),
    defineMethod('Siblings', ReadRequest, SiblingsResponse, async ({ key, terms }, call) => {
      const { siblings, context, ...rest } = await requireReadable(terms).siblings(key, toOptions(terms, call));
      return { served: resultMetadataToWire(rest), siblings: siblings.map(withWireTtl), context };
    }),
    defineMethod(
      ['Range', 'RangePage'],
      RangeRequest,
      RangeResponse,
      async ({ prefix, limit, terms, cursor }, call) => {
        const options = toOptions(terms, call, { limit: limit === 0 ? undefined : limit, cursor });
        const { entries, more, ...rest } = await requireReadable(terms).range(prefix, options);
        return { served: resultMetadataToWire(rest), entries: entries.map(withWireTtl), more, cursor: rest.cursor };
      },
    ),
    defineMethod('Status', StatusRequest, StatusResponse, async () => statusToWire(requireRegisters(), store)),
  ].flat();
}

/** Rejects a read at a member that stays behind. A client asks for readiness only when it connects. */
function requireCurrent(registers: RegistersClient): RegistersClient {
  if (!registers.isShortOfMemory()) return registers;
  throw new RegisterError('NotServed', 'notApplied', {
    message: `This member is not ready: ${registers.whyNotReady()}.`,
  });
}

function checkPreconditions(registers: RegistersClient, { avoidMinority, notAfterMs }: Terms): void {
  // A member that wakes from a pause must not stamp a write that its client gave up, and may have overwritten since.
  if (notAfterMs > 0n && Date.now() > notAfterMs) throw new RegisterError('TimedOut', 'notApplied');
  if (avoidMinority && registers.isInMinority()) throw new RegisterError('NoMajority', 'notApplied');
}

function defineMethod<Request, Response>(
  names: string | readonly string[],
  requestCodec: MessageFns<Request>,
  responseCodec: MessageFns<Response>,
  handler: (request: Request, call: CallContext) => Promise<Response>,
): [string, GrpcMethod][] {
  return [names]
    .flat()
    .map((name) =>
      unary(`${PATH}/${name}`, requestCodec, responseCodec, (request, signal, timeoutMs) =>
        withGrpcErrors(() => handler(request, { signal, timeoutMs })),
      ),
    );
}

function withWireTtl<Value extends { readonly ttlMs?: number }>({ ttlMs, ...value }: Value) {
  return { ...value, ttlMs: ttlMs === undefined ? undefined : BigInt(ttlMs) };
}

function copiesFromWire(copies: Copies | undefined): number | 'majority' | undefined {
  return copies?.majority === true ? 'majority' : copies?.count;
}

/**
 * Converts a request's wire options (the `Terms` message: level, timeout and token) to register options. The replica
 * checks that the combination is valid.
 */
function toOptions(
  terms: Terms | undefined,
  { signal, timeoutMs: deadlineMs }: CallContext,
  extra: Readonly<Record<string, unknown>> = {},
): object {
  const { level = 0, degradeTo = 0, timeoutMs = 0, maxWaitMs = 0, token } = terms ?? {};
  const options: Record<string, unknown> = {
    signal,
    level: levelFromWire(level),
    degradeTo: levelFromWire(degradeTo),
    timeoutMs: capTimeout(timeoutMs === 0 ? DEFAULT_TIMEOUT_MS : timeoutMs, deadlineMs),
    maxWaitMs: maxWaitMs === 0 ? undefined : maxWaitMs,
    token,
  };
  for (const name in extra) if (extra[name] !== undefined) options[name] = extra[name];
  return options;
}

/**
 * Returns a timeout shorter than the client's deadline, so that a timeout error still reaches the client. That error
 * may carry the version tag needed to retry the write.
 */
function capTimeout(timeoutMs: number, deadlineMs: number | null): number {
  if (deadlineMs === null) return timeoutMs;
  return Math.min(timeoutMs, Math.max(1, deadlineMs - Math.min(DEADLINE_MARGIN_MS, deadlineMs / 10)));
}

function levelFromWire(wireLevel: number): Level | undefined {
  if (wireLevel < 0 || wireLevel >= LEVELS.length)
    throw invalidRequest(`unknown level ${wireLevel}; the client may be running a different version`);
  return LEVELS[wireLevel];
}

function resultMetadataToWire({
  level,
  reached,
  stalenessMs,
  token,
  isDegraded,
}: Omit<RegisterWriteResult, 'tag'>): Served {
  return {
    level: LEVELS.indexOf(level) as WireLevel,
    reached: reached.map(BigInt),
    stalenessMs: stalenessMs === null ? undefined : BigInt(stalenessMs),
    token: token ?? undefined,
    isDegraded: isDegraded === true,
  };
}

function writeResultToWire({ tag, ...rest }: RegisterWriteResult): WriteResponse {
  return { served: resultMetadataToWire(rest), tag };
}

function statusToWire(registers: RegistersClient, store: Store): StatusResponse {
  const { state, failure, peers, vector, stalenessMs, counters, ...rest } = registers.status();
  return {
    state,
    records: BigInt(rest.records),
    peers: peers.map(({ name, id, away }) => ({ name, id: BigInt(id), away })),
    vector: toBigInts(vector),
    hintBacklog: BigInt(rest.hintBacklog),
    uncovered: BigInt(rest.uncovered),
    underway: BigInt(rest.underway),
    superseded: BigInt(rest.superseded),
    collected: BigInt(rest.collected),
    stalenessMs: stalenessMs === null ? undefined : BigInt(stalenessMs),
    malformedFrames: BigInt(rest.malformedFrames),
    counters: toBigInts(counters),
    failure: failure ?? undefined,
    logBytes: BigInt(rest.logBytes),
    notReady: rest.notReady ?? undefined,
    whyFull: rest.whyFull ?? undefined,
    clusterId: store.status().clusterId,
    liveBytes: BigInt(rest.liveBytes),
    tombstones: BigInt(rest.tombstones),
    wallMs: BigInt(Date.now()),
    isInMinority: registers.isInMinority(),
    isSlow: registers.isSlow(),
    clock: rest.clock,
    isLogSuspect: rest.isLogSuspect,
  };
}

function toBigInts(counts: object): { [name: string]: bigint } {
  return Object.fromEntries(Object.entries(counts).map(([name, count]) => [name, BigInt(count as number)]));
}
