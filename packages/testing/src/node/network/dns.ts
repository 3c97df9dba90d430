/** `node:dns` and `os.networkInterfaces`. The only names that exist are those of the members, and `localhost`. */
import { isIP } from 'node:net';
import { promisify } from 'node:util';
import { nodeError } from '../errors.ts';
import { type Exports, withStubs } from '../not-simulated.ts';
import { type Context, createDispatcher, findCallback } from './context.ts';
import { lookupError } from './error.ts';

const LOOKUP_LATENCY_US = 100;
/** The record type for each `resolve*` method suffix. Members have only A records; other queries return no data. */
const RECORD_TYPES = { 4: 'A', 6: 'Aaaa', Cname: 'Cname', Mx: 'Mx', Ns: 'Ns', Srv: 'Srv', Txt: 'Txt' };

type Callback = (error: unknown, ...results: unknown[]) => void;
type Query = (...args: never[]) => unknown;
interface LookupResult {
  readonly address: string | null;
  readonly family: number;
}

function createQueries({ network }: Context): { lookup: Query; recordQueries: Record<string, Query> } {
  const lookup = (
    hostname: string,
    lookupOptions?: number | { family?: number | string; all?: boolean },
  ): LookupResult | LookupResult[] => {
    const { family = 0, all = false } =
      typeof lookupOptions === 'number' ? { family: lookupOptions } : (lookupOptions ?? {});
    const addresses = network.lookup(hostname, Number(String(family).replace('IPv', '')));
    const results = addresses.map((address) => ({ address, family: isIP(address) }));
    if (results[0] === undefined) throw lookupError(hostname);
    return all ? results : results[0];
  };
  const createQueryError = (syscall: string, code: string, hostname: string): Error =>
    Object.assign(nodeError(code, `${syscall} ${code} ${hostname}`), { syscall, hostname });
  const query = (recordType: string, hostname: string, options?: { ttl?: boolean }): unknown[] => {
    const addresses = isIP(hostname) === 0 ? network.lookup(hostname) : [];
    if (addresses.length === 0) throw createQueryError(`query${recordType}`, 'ENOTFOUND', hostname);
    if (recordType !== 'A') throw createQueryError(`query${recordType}`, 'ENODATA', hostname);
    return options?.ttl === true ? addresses.map((address) => ({ address, ttl: 30 })) : addresses;
  };
  const reverse = (address: string): string[] => {
    const [member] = isIP(address) === 0 ? [] : network.hostNames.findMembers(address);
    if (member === undefined) throw createQueryError('getHostByAddr', 'ENOTFOUND', address);
    return [network.hostNames.getHostname(member)];
  };
  const resolve = (hostname: string, type = 'A'): unknown =>
    query(type.slice(0, 1) + type.slice(1).toLowerCase(), hostname);
  const resolveMethods = Object.entries(RECORD_TYPES).map(([suffix, record]) => [
    `resolve${suffix}`,
    query.bind(null, record),
  ]);
  return { lookup, recordQueries: { ...Object.fromEntries(resolveMethods), resolve, reverse } };
}

/** Creates the simulated `node:dns`. Its `promises` property also serves as `node:dns/promises`. */
export function createDnsModule(context: Context): Exports {
  const withCallback =
    (query: Query, toCallbackArgs = (result: unknown): unknown[] => [result]) =>
    (...args: unknown[]): void => {
      const callback = findCallback<Callback>(args);
      if (callback === undefined || typeof args[0] !== 'string') {
        const problem =
          callback === undefined
            ? '"callback" argument must be of type function'
            : '"hostname" argument must be of type string';
        throw nodeError('ERR_INVALID_ARG_TYPE', `The ${problem}.`, TypeError);
      }
      let outcome: Parameters<Callback>;
      try {
        outcome = [null, ...toCallbackArgs(query(...(args.filter((argument) => argument !== callback) as never[])))];
      } catch (error) {
        outcome = [error];
      }
      afterLookupDelay(context, () => callback(...outcome));
    };
  const { lookup, recordQueries } = createQueries(context);
  const toLookupCallbackArgs = (result: unknown): unknown[] =>
    Array.isArray(result) ? [result] : Object.values(result as LookupResult);
  const createModule = (name: string, adapt: (query: Query) => unknown, extraExports: Exports): Exports => {
    const methods = Object.fromEntries(Object.entries(recordQueries).map(([key, query]) => [key, adapt(query)]));
    // All name servers return the same records and each name has one address family, so these settings are no-ops.
    const settings = { getServers: () => ['127.0.0.53'], setServers: () => {} };
    const order = { getDefaultResultOrder: () => 'verbatim', setDefaultResultOrder: () => {} };
    class Resolver {}
    Object.assign(Resolver.prototype, methods, settings, { cancel: () => {}, setLocalAddress: () => {} });
    return withStubs(name, { ...methods, ...settings, ...order, Resolver, ...extraExports });
  };
  const toPromiseApi = (query: Query): unknown => promisify(withCallback(query));
  return createModule('node:dns', (query) => withCallback(query), {
    lookup: Object.assign(withCallback(lookup, toLookupCallbackArgs), { [promisify.custom]: toPromiseApi(lookup) }),
    promises: createModule('node:dns/promises', toPromiseApi, { lookup: toPromiseApi(lookup) }),
  });
}

/** Calls back after the latency of a lookup. */
export function afterLookupDelay(context: Context, callback: () => void): void {
  const dispatch = createDispatcher(context);
  context.host.setTimer(LOOKUP_LATENCY_US, () => dispatch(callback));
}

/** Returns the network-related functions of `node:os`. */
export function createOsNetworkFunctions({ host, network }: Context): Exports {
  const createInterfaceInfo = (address: string, netmask: string, prefixLength: number, mac: string): object => {
    const internal = address !== network.address;
    return { address, netmask, family: `IPv${isIP(address)}`, mac, internal, cidr: `${address}/${prefixLength}` };
  };
  const zeroMac = '00:00:00:00:00:00';
  return {
    hostname: () => network.hostNames.getHostname(host.member),
    networkInterfaces: () => ({
      lo: [
        createInterfaceInfo('127.0.0.1', '255.0.0.0', 8, zeroMac),
        { ...createInterfaceInfo('::1', `${'ffff:'.repeat(7)}ffff`, 128, zeroMac), scopeid: 0 },
      ],
      eth0: [
        createInterfaceInfo(
          network.address,
          '255.255.255.0',
          24,
          `02:42:0a:00:00:${host.member.toString(16).padStart(2, '0')}`,
        ),
      ],
    }),
  };
}
