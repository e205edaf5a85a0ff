/** Whether this is the executable file. An import of the module would fail on Bun and Deno. */
export function isSea(): boolean {
  return process.getBuiltinModule('node:sea')?.isSea() ?? false
}

/** Says why a node cannot run here. `versions` are those of the process. Undefined on Node.js. */
export function describeUnsupportedRuntime(
  versions: Readonly<Record<string, string | undefined>>,
): string | undefined {
  const name = ['Bun', 'Deno'].find((one) => versions[one.toLowerCase()] !== undefined)
  if (name === undefined) return undefined
  return `${name} is not supported: run the node with Node.js 26 or later, and call it from ${name} with weir/client or weir/fetch`
}
