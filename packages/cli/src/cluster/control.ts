/**
 * The control port of `polder up`, the supervisor of a local cluster. Commands in other terminals use the port to
 * start, kill and pause the cluster's members.
 */
import { timingSafeEqual } from 'node:crypto';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { CommandError, ExitCode, messageOf } from '../exit-code.ts';
import type { ClusterFile } from './cluster-file.ts';
import { type LocalCluster, notRunningMessage } from './local-cluster.ts';

/** `fail` kills a member's process, and `recover` restarts it. */
export const MEMBER_ACTIONS = ['fail', 'recover', 'pause', 'resume'] as const;
export type MemberAction = (typeof MEMBER_ACTIONS)[number];

/**
 * `polder member` uses `join` to start the process of a new member, and `forget` to stop supervising a removed member.
 */
export type ControlRequest =
  { readonly type: MemberAction } | { readonly type: 'join'; readonly id: number } | { readonly type: 'forget' };

const USAGE = `POST /members/<name>/<${MEMBER_ACTIONS.join('|')}|join/number|forget>`;
const CONTROL_TIMEOUT_MS = 20_000;
const PROBE_TIMEOUT_MS = 1_000;

export type ActionHandler = (request: ControlRequest, member: string) => Promise<void>;

/** Listens on loopback and requires the token in cluster.json, so that a web page cannot kill members. */
export class ControlServer {
  readonly #server: Server;
  readonly #token: string;
  readonly #onAction: ActionHandler;

  constructor(token: string, onAction: ActionHandler) {
    this.#token = token;
    this.#onAction = onAction;
    this.#server = createServer((request, response) => void this.#onRequest(request, response));
  }

  async listen(): Promise<string> {
    await new Promise<void>((resolve, reject) => {
      this.#server.once('error', reject);
      this.#server.listen(0, '127.0.0.1', resolve);
    });
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  close(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  async #onRequest(request: IncomingMessage, response: ServerResponse): Promise<void> {
    request.resume();
    const respond = (code: number, text: string): void => {
      response.writeHead(code, { 'content-type': 'text/plain; charset=utf-8' }).end(`${text}\n`);
    };
    if (!this.#isAuthorized(request)) return respond(403, 'The token from cluster.json is missing or wrong.');
    const [, resource, name, action, id] = (request.url ?? '').split('/');
    const controlRequest = parseControlRequest(action, id);
    if (request.method !== 'POST' || resource !== 'members' || name === undefined || controlRequest === null) {
      return respond(404, USAGE);
    }
    try {
      await this.#onAction(controlRequest, decodeURIComponent(name));
      respond(200, 'done');
    } catch (error) {
      respond(409, messageOf(error));
    }
  }

  #isAuthorized(request: IncomingMessage): boolean {
    const actual = Buffer.from(request.headers.authorization ?? '');
    const expected = Buffer.from(`Bearer ${this.#token}`);
    return actual.length === expected.length && timingSafeEqual(actual, expected);
  }
}

function parseControlRequest(action: string | undefined, id: string | undefined): ControlRequest | null {
  if (action === 'join') return /^[1-9]\d{0,14}$/.test(id ?? '') ? { type: 'join', id: Number(id) } : null;
  if (id !== undefined) return null;
  if (action === 'forget') return { type: 'forget' };
  return isMemberAction(action) ? { type: action } : null;
}

function isMemberAction(text: string | undefined): text is MemberAction {
  return (MEMBER_ACTIONS as readonly (string | undefined)[]).includes(text);
}

/** Whether the `polder up` that wrote the given cluster file is still running. */
export async function isSupervisorRunning({ control }: ClusterFile): Promise<boolean> {
  try {
    const response = await fetch(control.url, {
      headers: authorizationHeader(control),
      signal: AbortSignal.timeout(PROBE_TIMEOUT_MS),
    });
    // Checks the response body, because another program may have taken over the port.
    return (await response.text()).trim() === USAGE;
  } catch {
    return false;
  }
}

function authorizationHeader({ token }: ClusterFile['control']): Record<string, string> {
  return { authorization: `Bearer ${token}` };
}

export async function sendControlRequest(
  cluster: LocalCluster,
  request: MemberAction | ControlRequest,
  member: string,
): Promise<void> {
  const { type, ...rest } = typeof request === 'string' ? { type: request } : request;
  const action = 'id' in rest ? `${type}/${rest.id}` : type;
  const { control } = cluster.file;
  let response: Response;
  try {
    response = await fetch(`${control.url}/members/${encodeURIComponent(member)}/${action}`, {
      method: 'POST',
      headers: authorizationHeader(control),
      signal: AbortSignal.timeout(CONTROL_TIMEOUT_MS),
    });
  } catch (cause) {
    const text = notRunningMessage(cluster, cluster.file.breakable || isMemberAction(type));
    throw new CommandError(ExitCode.noCluster, text, { cause });
  }
  const text = (await response.text()).trim();
  if (!response.ok) throw new CommandError(ExitCode.failure, text);
}
