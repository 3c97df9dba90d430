/** Opens a member's port for etcd clients, browsers and Prometheus. */
import { PolderError } from '@polder/core/internal';
import { parseDuration } from '@polder/resilience/duration/internal';
import { AccessControl, type MemberServices } from '../../api/auth/access.ts';
import { type JsonWebTokens } from '../../api/auth/json-web-tokens.ts';
import { LessorWithTokens } from '../../api/auth/tokens.ts';
import { ClusterInstance } from '../../api/grpc/cluster-instance.ts';
import { type CorsRules, parseOrigin } from '../../api/http/cors.ts';
import { startClientListener } from '../../api/http/listener.ts';
import { findScheduler } from '../../api/scheduling.ts';
import { createLinkFaults } from '../../host/links.ts';
import { hostAndPort } from '../../host/membership/cluster-members.ts';
import { clientHost, getUrlScheme, resolveBindAddress } from '../../host/options.ts';
import type { MetricSource } from '../../metrics/exposition.ts';
import { RegistersClient } from '../../registers/registers-client.ts';
import { LeaseKeeper } from '../../store/lease/lease-keeper.ts';
import { type KvHost, MemberStore } from '../../store/member-store.ts';
import { listTelemetrySources } from '../health.ts';
import type { MemberOptions } from './member.ts';

function toCorsRules({ cors, hostWhitelist }: MemberOptions): CorsRules {
  const origins = new Set(cors?.map((origin) => parseOrigin(origin) ?? origin));
  return { origins, hosts: hostWhitelist && new Set(hostWhitelist) };
}

interface ClientPortServices {
  readonly store: MemberStore;
  readonly leases: LeaseKeeper;
  readonly registers: RegistersClient;
  readonly tokens: LessorWithTokens['tokens'];
  readonly webTokens: JsonWebTokens | null;
  readonly metrics: readonly MetricSource[];
}

/** Resolves with the URL for clients, or with null if the member has no client port. */
export async function listen(
  host: KvHost,
  { tokens, webTokens, metrics, ...storeServices }: ClientPortServices,
  options: MemberOptions,
): Promise<string | null> {
  const { breakable = false, maxConnections, maxConcurrentStreams, listenClientUrls } = options;
  const healthUrls = options.listenMetricsUrls ?? [];
  const { self, logger, certificates } = host.options;
  if (breakable && (host.links.tcp === null || self.clientPort === undefined)) {
    throw new PolderError('NotBreakable', 'Fault injection requires a peerPort and a clientPort. Add both.');
  }
  if (self.clientPort === undefined) {
    if (healthUrls.length === 0) return null;
    throw new PolderError(
      'InvalidOptions',
      'listenMetricsUrls needs a clientPort. Give this member one, or omit the option.',
    );
  }
  const address = clientHost(self);
  const bindAddress = resolveBindAddress('listenClientUrls', listenClientUrls, certificates.clients) ?? {
    host: address,
    port: self.clientPort,
  };
  const faults =
    breakable && host.links.tcp !== null
      ? createLinkFaults(host.clusterMembers, self, host.links.tcp, (fault) => host.corrupt(fault))
      : null;
  const services: MemberServices = { ...storeServices, membership: host.membershipService, faults };
  const listener = await startClientListener({
    ...services,
    host: bindAddress.host,
    port: bindAddress.port,
    access: new AccessControl(host, services, tokens, webTokens),
    certificates: certificates.clients,
    healthUrls,
    watchProgressMs: Math.round(parseDuration(options.watchProgressNotifyInterval ?? '')) || undefined,
    maxConcurrentStreams,
    findScheduler: (path, message) => findScheduler(host.requests.schedulers, path, message),
    clusterInstance: new ClusterInstance(
      services.store.origin().clusterId,
      () => host.status().committedClusterId ?? host.status().cluster ?? 0,
    ),
    corsRules: toCorsRules(options),
    usage: () => host.usage(),
    metrics: [...listTelemetrySources(host), ...metrics],
    ...(maxConnections === undefined ? {} : { maxConnections }),
    onLimitReached: (message) => logger.warn(message),
    onBug: (error) => logger.error({ err: error }, 'internal error while serving a request'),
  });
  host.onClose(() => listener.close(), true);
  if (self.clientPort === 0) host.clusterMembers.setClientPort(listener.port);
  return `${getUrlScheme(certificates.clients)}://${hostAndPort(address, self.clientPort === 0 ? listener.port : self.clientPort)}`;
}
