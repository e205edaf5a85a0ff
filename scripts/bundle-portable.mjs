// Applications bundle the library again, and ship it without `node_modules`. So its modules must not
// look for files or packages beside themselves, and need no `require` of their own.

import { isBuiltin } from 'node:module'

const BUILTIN = '\0builtin:'

/** `require` of Node's own modules would need `import.meta.url`, which a CommonJS bundle lacks. */
export const builtins = {
  name: 'builtins',
  resolveId: (name, _importer, { kind }) =>
    kind === 'require-call' && isBuiltin(name) ? BUILTIN + name.replace(/^node:/, '') : null,
  load: {
    filter: { id: /^\0builtin:/ },
    handler: (id) =>
      `module.exports = process.getBuiltinModule('node:${id.slice(BUILTIN.length)}')`,
  },
}

/** A plugin that replaces the code of modules. `codes`: by the end of their paths. */
export function replacedModules(codes) {
  const codeOf = (id) => Object.entries(codes).find(([path]) => id.endsWith(`/${path}`))[1]
  const id = Object.keys(codes).map((path) => new RegExp(`/${RegExp.escape(path)}$`))
  return { name: 'replaced-modules', load: { filter: { id }, handler: codeOf } }
}

/** The parts of libraries that look for other files. */
export const withoutLookups = replacedModules({
  // The same without the search for a native addon, which Weir does not bring.
  'node_modules/msgpackr/node-index.js': "export * from './index.js'",
  // Transports start threads from files of pino. Those of an application run in its own pino.
  'node_modules/pino/lib/transport.js': `module.exports = () => {
    throw new Error('the pino in Weir has no transports')
  }`,
})

/** Fastify searches this for the name of a plugin, if it exists. */
export const NO_MODULE_CACHE = { 'require.cache': 'undefined' }
