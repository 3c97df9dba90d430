/**
 * `polder hunt --init` runs the user's service with an agent preloaded (`agent.ts`). These are the reports that the
 * agent sends back about what the service does.
 */

export const REPORT_PREFIX = 'polder-init-report ';

/** A route as a framework or an OpenAPI document declares it. */
export interface DeclaredRoute {
  readonly method: string;
  readonly path: string;
  /** JSON Schemas of the body and the query. */
  readonly body?: unknown;
  readonly query?: unknown;
}

export type AgentReport =
  | { readonly type: 'route'; readonly route: DeclaredRoute }
  /** The service has read an environment variable that is not set. */
  | { readonly type: 'missingEnvVariable'; readonly name: string }
  /** The service has read a field that the request's body lacks. */
  | { readonly type: 'missingBodyField'; readonly path: readonly string[] };
