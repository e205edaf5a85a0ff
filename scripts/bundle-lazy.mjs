// A node inside an application should not pay memory for libraries that its options do not need.
// `import()` does not help where the first use is synchronous, as in `node.app`. So the bundle has the
// text of these libraries, but runs it only at the first use.

import { replacedModules } from './bundle-portable.mjs'

const LAZY = '\0lazy:'

/** The functions and classes that Weir imports. The build fails if one is missing here. */
const LIBRARIES = {
  '@fastify/ajv-compiler': ['AjvCompiler'],
  '@fastify/fast-json-stringify-compiler': ['SerializerSelector'],
  ajv: ['Ajv'],
  fastify: ['default'],
  yaml: `Composer Document LineCounter Parser visit
    isAlias isCollection isMap isNode isScalar isSeq`.split(/\s+/),
}

/** A stand-in can be called, also with `new`. It has no properties, and is no operand for `instanceof`. */
function standIns(library) {
  const functions = LIBRARIES[library].map(
    (name, at) => `function standIn${at}(...values) {
      const loaded = require('${library}').${name}
      return new.target ? new loaded(...values) : loaded(...values)
    }
    export { standIn${at} as ${name} }`,
  )
  return functions.join('\n')
}

/** Some builds of Node lack `Temporal`. */
const TEMPORAL = `export const Temporal = globalThis.Temporal ?? require('temporal-polyfill').Temporal`

export const lazyLibraries = {
  name: 'lazy-libraries',
  resolveId(name, importer, { kind }) {
    const isOwn = kind === 'import-statement' && !/[\\/]node_modules[\\/]/.test(importer)
    const isLazy = Object.hasOwn(LIBRARIES, name) || name === 'temporal-polyfill'
    return isOwn && isLazy ? LAZY + name : null
  },
  load: {
    filter: { id: /^\0lazy:/ },
    handler: (id) =>
      id === `${LAZY}temporal-polyfill` ? TEMPORAL : standIns(id.slice(LAZY.length)),
  },
}

/** The parts of libraries that Weir never uses, but that run when they are imported. */
export const withoutUnusedParts = replacedModules({
  // The others load OpenTelemetry, and the modules of Node for HTTPS and heap statistics.
  'node_modules/prom-client/index.js': `
    exports.Counter = require('./lib/counter')
    exports.Gauge = require('./lib/gauge')
    exports.Registry = require('./lib/registry')`,
})
