// Copies the declarations that programs can reach from the compiler's output to `dist/types`, so that
// they compile in every project: with old compilers, as ES modules and CommonJS, and without the
// packages that Weir uses.

import { readFileSync } from 'node:fs'
import { dirname, join, relative, resolve } from 'node:path'
import { replaceFiles } from './replace-files.mjs'

const root = resolve(import.meta.dirname, '..')
const compiled = join(root, 'dist')
const target = join(root, 'dist/types')
const { exports = {} } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))

/** Statements that refer to another module, which is a file or a package. */
const REFERENCE = /^(?:(?:import|export)\b[^;]*?\bfrom |import |declare module )'([^']+)'/gm
const INLINE_REFERENCE = /\bimport\('(\.[^']+)'\)/g

/** The texts of `dist/types` by path. */
const texts = new Map([
  // As CommonJS, declarations can be used by both kinds of modules. The code can be, too.
  ['package.json', '{ "type": "commonjs" }\n'],
  ['node_modules/fastify/index.d.ts', linkedFastify()],
])
for (const entry of Object.values(exports)) {
  if (typeof entry === 'object') copy(join(compiled, relative(target, join(root, entry.types))))
}
replaceFiles(target, texts)

/**
 * If this folder is linked into an app, the compiler would find Fastify here and not in the app, and
 * the types of two copies do not match. So this one has no types of its own. Packages leave this
 * folder out, and use the Fastify of the app.
 */
function linkedFastify() {
  const names = ['FastifyInstance', 'FastifyRequest', 'FastifyReply']
  const lines = [
    ...names.map((name) => `export type ${name} = any`),
    'export type FastifyPluginCallback<Options> =',
    '  (app: any, options: Options, done: (error?: Error) => void) => void',
    'export interface FastifyContextConfig {}',
  ]
  return `${lines.join('\n')}\n`
}

function copy(file) {
  const path = relative(compiled, file)
  if (texts.has(path)) return
  const text = readFileSync(file, 'utf8')
  // Files refer to each other in circles.
  texts.set(path, text)
  texts.set(path, text.replace(REFERENCE, statement).replace(INLINE_REFERENCE, inline))

  function statement(whole, specifier) {
    if (specifier.startsWith('.')) return whole.replace(specifier, follow(specifier))
    // The types of a package that is not installed are `any`. The comment applies to one line.
    return `// @ts-ignore\n${whole.replace(/\s+/g, ' ')}`
  }

  function inline(whole, specifier) {
    return whole.replace(specifier, follow(specifier))
  }

  /** Copies the file that is referred to. Old compilers want its name to end with `.js`. */
  function follow(specifier) {
    const name = specifier.replace(/\.[jt]s$/, '')
    copy(join(dirname(file), `${name}.d.ts`))
    return `${name}.js`
  }
}
