/**
 * The etcd 3.4 tests that Polder does not pass. Each entry has a regular expression for test names (without the `Test`
 * prefix) and the reason. `test/etcd/run.ts` reports any unlisted failure, and any listed test that passes.
 */
export const EXPECTED_FAILURES: readonly (readonly [tests: string, why: string])[] = [
  ['CtlV3Alarm', 'Expects a `/health` response without the `reason` field, which etcd 3.5 added'],
  ['CtlV3GetFormat', 'Expects the ids that etcd computes from its own flags'],
  [
    'CtlV3(Auth)?Snapshot(JWT|StatusBeforeRestore)?|Issue6361',
    'Read the backup as an etcd database: use `polder snapshot export`',
  ],
  [
    'CtlV3(Auth)?Member(Add|Update)(PeerTLS|ForLearner)?',
    'Add a peer with `http://` to members that use TLS, which could not connect to it. The variants without TLS pass',
  ],
  [
    'V3Curl_MaxStreams_ReachLimit_.*',
    'Expect that all clients of the JSON API share one limit of `--max-concurrent-streams`',
  ],
  ['EtcdMultiPeer', 'Two peer URLs for one member'],
  ['EtcdUnixPeers', 'Peers on Unix sockets'],
  ['EtcdPeer(CN|Name)Auth', 'Two peer URLs for one member, and a message from Go’s TLS library in its log'],
  ['EtcdExampleConfig', 'etcd’s YAML file'],
  ['V3Metrics(In)?[sS]ecure|V3CurlCipherSuitesValid', 'Expect version 3.4 in the metric `etcd_server_version`'],
  [
    'Gateway|GrpcproxyAndCommonName',
    'Separate programs, which work in front of Polder: `etcd gateway`, `etcd grpc-proxy`',
  ],
  ['EtcdCorruptHash', 'Damages etcd’s own file'],
  ['CtlV3Migrate|CtlV2.*|V2Curl.*', 'The v2 API'],
];
