/**
 * Runs a service in the simulator to discover its routes. The simulation runs in a worker thread, which can be
 * terminated if the service is stuck in a busy loop.
 */
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Worker } from 'node:worker_threads';
import { CommandError, messageOf, usageError } from '../../exit-code.ts';
import type { Variables } from './environment.ts';
import type { Exploration, Hints } from './explorer.ts';
import { toLiteral } from './literal.ts';
import type { Project } from './project.ts';

/** The input of the probe thread. All paths are absolute. */
export interface ProbeRequest {
  readonly file: string;
  readonly cwd: string;
  readonly args: readonly string[];
  readonly env: Variables;
  readonly preload: readonly string[];
  readonly postgres: { readonly schema: readonly string[]; readonly extensions: readonly string[] } | null;
  readonly redis: boolean;
  readonly hints: Hints;
}

export interface ProbeResult {
  readonly exploration: Exploration | null;
  /** Why exploration failed, or null if it succeeded. */
  readonly failure: string | null;
  /** The environment variables that the service tried to read but that were not set. */
  readonly unsetVariables: readonly string[];
  /** The last lines that the service printed. */
  readonly output: readonly string[];
}

const TIMEOUT_MS = 120_000;

/**
 * Explores the service's routes. A failure of the service is reported in the result. Rejects after an abort, or if the
 * simulator lacks a package, because the result would then say nothing about the service.
 */
export async function probe(project: Project, request: ProbeRequest, signal: AbortSignal): Promise<ProbeResult> {
  const folder = mkdtempSync(join(tmpdir(), 'polder-init-'));
  const agentPath = join(folder, 'agent.mjs');
  writeFileSync(agentPath, generateAgentEntry(project));
  const worker = new Worker(siblingPath('probe-thread'), {
    workerData: { ...request, preload: [agentPath, ...request.preload] },
  });
  const timeout = AbortSignal.timeout(TIMEOUT_MS);
  try {
    const [{ result, packageError }] = await once(worker, 'message', { signal: AbortSignal.any([signal, timeout]) });
    if (packageError !== null) throw usageError(`No file was written. ${packageError.message}`);
    return { ...result, failure: result.failure?.replace(`${agentPath}, `, '') ?? null };
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof CommandError) throw error;
    const failure = timeout.aborted ? `the run took more than ${TIMEOUT_MS / 1_000} s` : messageOf(error);
    return { exploration: null, failure, unsetVariables: [], output: [] };
  } finally {
    await worker.terminate();
    rmSync(folder, { recursive: true, force: true });
  }
}

/**
 * Returns the source of a module that passes the service's own copies of the web frameworks to `agent.ts`, which
 * instruments them.
 */
function generateAgentEntry(project: Project): string {
  const resolveIfInstalled = (name: string, ...dependents: string[]): string | null => {
    const path = project.resolvePackage(name, dependents);
    const packages = [name.replace(/\/.*/, ''), ...dependents];
    return path !== null && (project.dependsOn(...packages) || project.imports(...packages)) ? path : null;
  };
  const express = resolveIfInstalled('express', '@nestjs/platform-express', '@feathersjs/express');
  const koa = resolveIfInstalled('koa', '@feathersjs/koa');
  const hono = resolveIfInstalled('hono/router/smart-router');
  const honoFiles = hono === null ? [] : [hono, hono.replace(/([\\/]dist)[\\/]cjs/, '$1')];
  return [
    `import { instrument } from ${toLiteral(siblingPath('agent'))};`,
    express === null ? 'const express = undefined;' : `import express from ${toLiteral(express)};`,
    koa === null ? 'const koa = undefined;' : `import koa from ${toLiteral(koa)};`,
    ...honoFiles.map((file, i) => `import { SmartRouter as hono${i} } from ${toLiteral(file)};`),
    `instrument({ express, koa, hono: [${honoFiles.map((_, i) => `hono${i}`).join(', ')}] });`,
  ].join('\n');
}

/** Returns the path of a sibling module, which is TypeScript in tests and JavaScript otherwise. */
function siblingPath(name: string): string {
  return fileURLToPath(new URL(`./${name}${import.meta.url.endsWith('.ts') ? '.ts' : '.js'}`, import.meta.url));
}
