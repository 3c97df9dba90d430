/**
 * The metrics used by etcd's own dashboard and alerts, except `up`, which Prometheus itself creates. The PromQL queries
 * are in etcd-io/etcd: contrib/mixin/dashboards/targets.libsonnet at 7c04798b041b and
 * contrib/mixin/alerts/alerts.libsonnet at 19a6baf236a5. The older dashboard 3070 on grafana.com also uses
 * `LEGACY_SERIES`.
 */
export type SeriesType = 'gauge' | 'counter' | 'histogram';

export interface Series {
  readonly name: string;
  readonly type: SeriesType;
  /** How the metric reacts to a light load. A `steady` metric must be present, but its value need not change. */
  readonly trend: 'increasing' | 'steady';
  /** Labels that the PromQL queries use. */
  readonly labels?: readonly string[];
}

export const DASHBOARD_SERIES: readonly Series[] = [
  { name: 'etcd_server_has_leader', type: 'gauge', trend: 'steady' },
  { name: 'etcd_server_leader_changes_seen_total', type: 'counter', trend: 'steady' },
  { name: 'grpc_server_started_total', type: 'counter', trend: 'increasing', labels: ['grpc_type', 'grpc_service'] },
  {
    name: 'grpc_server_handled_total',
    type: 'counter',
    trend: 'increasing',
    labels: ['grpc_type', 'grpc_service', 'grpc_method', 'grpc_code'],
  },
  {
    name: 'grpc_server_handling_seconds',
    type: 'histogram',
    trend: 'increasing',
    labels: ['grpc_type', 'grpc_method'],
  },
  { name: 'etcd_mvcc_db_total_size_in_bytes', type: 'gauge', trend: 'increasing' },
  { name: 'etcd_mvcc_db_total_size_in_use_in_bytes', type: 'gauge', trend: 'increasing' },
  { name: 'etcd_disk_backend_commit_duration_seconds', type: 'histogram', trend: 'increasing' },
  { name: 'etcd_disk_wal_fsync_duration_seconds', type: 'histogram', trend: 'increasing' },
  { name: 'etcd_server_quota_backend_bytes', type: 'gauge', trend: 'steady' },
  { name: 'process_resident_memory_bytes', type: 'gauge', trend: 'steady' },
  { name: 'etcd_network_client_grpc_received_bytes_total', type: 'counter', trend: 'increasing' },
  { name: 'etcd_network_client_grpc_sent_bytes_total', type: 'counter', trend: 'increasing' },
  { name: 'etcd_network_peer_received_bytes_total', type: 'counter', trend: 'increasing', labels: ['From'] },
  { name: 'etcd_network_peer_sent_bytes_total', type: 'counter', trend: 'increasing', labels: ['To'] },
  { name: 'etcd_network_peer_sent_failures_total', type: 'counter', trend: 'steady', labels: ['To'] },
  { name: 'etcd_network_peer_round_trip_time_seconds', type: 'histogram', trend: 'steady', labels: ['To'] },
  { name: 'etcd_server_proposals_failed_total', type: 'counter', trend: 'steady' },
];

/** Metrics used by older dashboards and hand-written queries. */
export const LEGACY_SERIES: readonly Series[] = [
  { name: 'etcd_server_proposals_committed_total', type: 'gauge', trend: 'increasing' },
  { name: 'etcd_server_proposals_applied_total', type: 'gauge', trend: 'increasing' },
  { name: 'etcd_server_proposals_pending', type: 'gauge', trend: 'steady' },
  { name: 'etcd_server_is_leader', type: 'gauge', trend: 'steady' },
  { name: 'etcd_server_is_learner', type: 'gauge', trend: 'steady' },
  { name: 'etcd_server_slow_apply_total', type: 'counter', trend: 'steady' },
  { name: 'etcd_server_read_indexes_failed_total', type: 'counter', trend: 'steady' },
  { name: 'etcd_server_health_success', type: 'counter', trend: 'increasing' },
  { name: 'etcd_server_health_failures', type: 'counter', trend: 'steady' },
  { name: 'etcd_server_id', type: 'gauge', trend: 'steady', labels: ['server_id'] },
  { name: 'etcd_server_version', type: 'gauge', trend: 'steady', labels: ['server_version'] },
  { name: 'etcd_cluster_version', type: 'gauge', trend: 'steady', labels: ['cluster_version'] },
  { name: 'etcd_network_active_peers', type: 'gauge', trend: 'steady', labels: ['Local', 'Remote'] },
  { name: 'etcd_disk_wal_write_bytes_total', type: 'counter', trend: 'increasing' },
  { name: 'etcd_debugging_mvcc_keys_total', type: 'gauge', trend: 'increasing' },
  { name: 'etcd_debugging_mvcc_current_revision', type: 'gauge', trend: 'increasing' },
  { name: 'etcd_debugging_mvcc_compact_revision', type: 'gauge', trend: 'steady' },
  { name: 'etcd_debugging_mvcc_watch_stream_total', type: 'gauge', trend: 'steady' },
  { name: 'etcd_debugging_mvcc_watcher_total', type: 'gauge', trend: 'steady' },
  { name: 'etcd_debugging_mvcc_slow_watcher_total', type: 'gauge', trend: 'steady' },
  { name: 'etcd_debugging_mvcc_events_total', type: 'counter', trend: 'steady' },
  { name: 'grpc_server_msg_received_total', type: 'counter', trend: 'increasing' },
  { name: 'grpc_server_msg_sent_total', type: 'counter', trend: 'increasing' },
  { name: 'process_cpu_seconds_total', type: 'counter', trend: 'increasing' },
  { name: 'process_start_time_seconds', type: 'gauge', trend: 'steady' },
];
