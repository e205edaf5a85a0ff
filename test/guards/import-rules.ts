import { posix } from 'node:path'
import { parseSync } from 'rolldown/utils'
import type { TreeFile } from './tidy-rules.ts'

// Who may import what. The rules compare resolved paths, so they hold at any depth of folders and for
// any spelling of a path. Between folders with a `tsconfig.json` of their own, the compiler enforces
// the direction, too: see `compiler.slow.test.ts`.

/** The entries of `src/`, from top to bottom. Each imports only itself and those after it. */
export const WINGS = [
  'index.ts',
  'cli',
  'compose',
  'sdk',
  'protocols',
  'insight',
  'control',
  'runtime',
  'telemetry',
  'rules',
  'core',
  'base',
]

/** The folders whose files are in the package. */
export const SHIPPED_FOLDERS = ['crdt', 'cluster', 'src', 'sim', 'ui']

/** What only some files import. */
const RESERVED: readonly { what: RegExp; importers: RegExp; reason: string }[] = [
  {
    what: /^(test|bench)\//,
    importers: /^$/,
    reason: 'shipped code never imports test/ or bench/',
  },
  {
    what: /^sim\//,
    importers: /^sim\/|^src\/cli\/commands\/sim\.ts$/,
    reason: 'only the command `sim` imports sim/',
  },
  {
    what: /^(libp2p|@libp2p|@chainsafe|@multiformats)(\/|$)/,
    importers: /^cluster\/libp2p\//,
    reason: 'only cluster/libp2p/ imports libp2p',
  },
  {
    what: /^cluster\/libp2p\//,
    importers: /^cluster\/libp2p\/|^src\/(runtime|compose|cli)\//,
    reason: 'only the runtime, and what configures it, knows the transport',
  },
  {
    what: /^(fastify|@fastify)(\/|$)/,
    importers: /^src\/protocols\/http\//,
    reason: 'only src/protocols/http/ imports more than types of Fastify',
  },
  {
    what: /^rate-limiter-flexible(\/|$)/,
    importers: /^src\/sdk\/stores\/rate-limiter-flexible\.ts$/,
    reason: 'only applications that use its store have rate-limiter-flexible',
  },
  {
    what: /^prom-client(\/|$)/,
    importers: /^src\/telemetry\/metrics\//,
    reason: 'only src/telemetry/metrics/ imports prom-client',
  },
]

/** Files that import nothing but what is listed. An entry that ends in `/` or `:` is a prefix. */
const ALLOW_LISTS: readonly { files: RegExp; allowed: readonly string[]; reason: string }[] = [
  {
    files:
      /^(crdt|cluster(?!\/libp2p\/)|src\/core|src\/control\/rollouts\/trial|sim(?!\/(command|report)\/))\//,
    allowed: ['crdt/', 'cluster/', 'src/', 'sim/', 'msgpackr', 'hashring', 'pure-rand/'],
    reason: 'the core imports no package but msgpackr, hashring and pure-rand',
  },
  {
    files: /^src\/sdk\/client\//,
    allowed: [
      'node:',
      'cluster/routing/in-flight-table.ts',
      'src/sdk/client/',
      'src/protocols/http/check-id.ts',
      'src/protocols/http/failure-report.ts',
      'src/protocols/http/stream/protocol.ts',
      'src/base/open-files.ts',
      'src/base/options/assert-options.ts',
      'src/base/descriptor-values.ts',
      'src/base/options/field-warnings.ts',
      'src/control/adaptive/controller/load-totals.ts',
      'src/core/limiter/check.ts',
      'src/rules/evaluation/rule-answer.ts',
      'src/rules/evaluation/usage.ts',
      'src/rules/priority.ts',
    ],
    reason: "the client runs in other people's programs, so it loads no package and no node",
  },
  {
    files: /^src\/sdk\/fetch\//,
    allowed: [
      'src/sdk/fetch/',
      'src/sdk/guard/',
      'src/sdk/client/',
      'src/base/options/assert-options.ts',
      'src/base/descriptor-values.ts',
      'src/base/terminal/printable.ts',
      'src/protocols/http/check-id.ts',
      'src/protocols/http/failure-report.ts',
      'src/protocols/server/problem.ts',
    ],
    reason: 'weir/fetch runs without Node, so it imports only the web platform',
  },
  {
    files: /^src\/sdk\/guard\//,
    allowed: [
      'src/sdk/guard/',
      'src/sdk/client/',
      'src/base/descriptor-values.ts',
      'src/base/documents/suggestion.ts',
      'src/core/limiter/check.ts',
      'src/protocols/http/errors/denial-problem.ts',
      'src/protocols/server/problem.ts',
      'src/rules/evaluation/denial-text.ts',
      'src/rules/matching/request-facts.ts',
    ],
    reason: 'weir/fetch shares these files, so they import only the web platform',
  },
  {
    files: /^src\/sdk\/middleware\//,
    allowed: [
      'node:',
      'express',
      'fastify',
      'fastify-plugin',
      'structured-headers',
      'src/sdk/',
      'src/base/descriptor-values.ts',
      'src/base/documents/suggestion.ts',
      'src/control/adaptive/controller/load-totals.ts',
      'src/core/limiter/check.ts',
      'src/protocols/http/errors/send-problem.ts',
      'src/protocols/http/rate-limit-headers.ts',
      'src/protocols/server/problem.ts',
      'src/rules/evaluation/rule-answer.ts',
      'src/rules/matching/ip-address.ts',
      'src/rules/matching/ip-network.ts',
    ],
    reason: "the middleware runs in other people's programs, so it loads no node",
  },
  {
    files: /^src\/sdk\/stores\//,
    allowed: [
      'src/sdk/',
      'src/base/descriptor-values.ts',
      'src/base/documents/suggestion.ts',
      'src/base/options/assert-options.ts',
      'src/base/options/field-warnings.ts',
      'rate-limiter-flexible',
    ],
    reason: "the stores run in other people's programs, so they load no package and no node",
  },
  {
    files: /^ui\//,
    allowed: ['ui/', 'src/', 'cluster/', 'crdt/'],
    reason: 'the page runs in browsers, so it imports no package',
  },
]

/** The application brings its framework. All files may use the types. */
const FRAMEWORKS = ['fastify', 'express']

interface Import {
  /** A path from the root of the repository, or a package. Undefined if it is computed. */
  readonly target: string | undefined
  readonly line: number
  /** Whether it is loaded with the file, loaded on demand, or only known to the compiler. */
  readonly kind: 'static' | 'dynamic' | 'type'
}

/** One complaint for each import in the given shipped files that breaks a rule. */
export function wrongImports(files: readonly TreeFile[]): string[] {
  return files
    .filter(({ path }) => path.endsWith('.ts'))
    .flatMap((file) => {
      const { path } = file
      if (wingOf(path) === -1) return `${path}: move it into a wing (${WINGS.join(', ')})`
      return importsOf(file).flatMap((found) => {
        const reason = objection(path, found)
        const what = found.target ?? 'a computed path'
        return reason === undefined ? [] : `${path}:${found.line} imports ${what}: ${reason}`
      })
    })
}

/** The files and packages that are loaded together with the file `entry`. */
export function loadedWith(entry: string, files: readonly TreeFile[]): string[] {
  const byPath = new Map(files.map((file) => [file.path, file]))
  const loaded = new Set([entry])
  for (const path of loaded) {
    const file = byPath.get(path)
    for (const { target, kind } of file === undefined ? [] : importsOf(file)) {
      if (kind === 'static' && target !== undefined) loaded.add(target)
    }
  }
  return [...loaded]
}

function objection(path: string, { target, kind }: Import): string | undefined {
  if (target === undefined) return 'write the path as a plain string, so that it can be checked'
  if (/^weir(\/|$)|^dist\/|^\.\.\/|^\/|^file:/.test(target)) {
    return 'import the source file, by a relative path within the repository'
  }
  const [own, other] = [wingOf(path), wingOf(target)]
  if (own !== undefined && other !== undefined && other < own) {
    return `${WINGS[own]} imports only the wings below it`
  }
  const list = ALLOW_LISTS.find(({ files }) => files.test(path))
  if (list?.allowed.some((entry) => isListed(target, entry)) === false) return list.reason
  if (kind === 'type' && FRAMEWORKS.includes(target)) return undefined
  if (target === 'express') return 'the application brings Express, so import only its types'
  return RESERVED.find(({ what, importers }) => what.test(target) && !importers.test(path))?.reason
}

function isListed(target: string, entry: string): boolean {
  return /[/:]$/.test(entry) ? target.startsWith(entry) : target === entry
}

/** The position in `WINGS`. -1 for another entry of `src/`; undefined outside of `src/`. */
function wingOf(path: string): number | undefined {
  const [top, entry = ''] = path.split('/')
  return top === 'src' ? WINGS.indexOf(entry) : undefined
}

const parsed = new WeakMap<TreeFile, Import[]>()

function importsOf(file: TreeFile): Import[] {
  const imports = parsed.get(file) ?? parseImports(file)
  parsed.set(file, imports)
  return imports
}

/** Static imports, exports from other modules, and dynamic imports. */
function parseImports({ path, text }: TreeFile): Import[] {
  const { program, module } = parseSync(path, text)
  const found = (specifier: string | undefined, at: number, kind: Import['kind']): Import => ({
    target: specifier?.startsWith('.') ? posix.join(posix.dirname(path), specifier) : specifier,
    line: text.slice(0, at).split('\n').length,
    kind,
  })
  const statements = program.body.flatMap((statement) => {
    if (!('source' in statement) || statement.source === null) return []
    const kind =
      statement.type === 'ImportDeclaration' ? statement.importKind : statement.exportKind
    return found(statement.source.value, statement.start, kind === 'type' ? 'type' : 'static')
  })
  const calls = module.dynamicImports.map(({ moduleRequest: { start, end } }) => {
    const [, , specifier] = /^(['"`])([^'"`$]*)\1$/.exec(text.slice(start, end)) ?? []
    return found(specifier, start, 'dynamic')
  })
  return [...statements, ...calls]
}
