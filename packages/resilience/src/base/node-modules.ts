/** Returns one of Node's modules, or undefined on other platforms, where an import of it would fail. */
export function getNodeModule<Module>(name: `node:${string}`): Module | undefined {
  const { process } = globalThis as { process?: { getBuiltinModule?(name: string): unknown } };
  return process?.getBuiltinModule?.(name) as Module | undefined;
}
