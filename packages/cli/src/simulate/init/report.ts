/** The reports that the agent in the simulated process sends to the probe. */

export const REPORT_PREFIX = 'polder-init-report ';

/** A route as a framework or an OpenAPI document declares it. */
export interface DeclaredRoute {
  readonly method: string;
  readonly path: string;
  /** JSON Schemas of the body and the query. */
  readonly body?: unknown;
  readonly query?: unknown;
}

export type Report =
  | { readonly type: 'route'; readonly route: DeclaredRoute }
  /** The service has read an environment variable that is not set. */
  | { readonly type: 'unset'; readonly name: string }
  /** The service has read a field that the request's body lacks. */
  | { readonly type: 'field'; readonly path: readonly string[] };
