import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { repository, type Sources } from '../../guards/planted-tree.ts'

const PAGE_FILES = [
  'index.html',
  'icon.svg',
  ...['theme', 'page', 'cluster', 'keys', 'demo'].map((name) => `styles/${name}.css`),
]

/** The scripts of this repository, and the smallest sources of everything that they build. */
export const SMALLEST_SOURCES: Sources = {
  ...copies('scripts', scriptNames()),
  ...Object.fromEntries(librarySources().map((path) => [path, 'export const one = 1'])),
  'src/cli/main.ts': "console.log('weir')",
  'src/rules/loading/rules-worker.ts': 'export const one = 1',
  'src/rules/validation/validators.ts': 'export const one = 1',
  'src/protocols/http/client-validators.ts': 'export const one = 1',
  'ui/main.ts': 'export const one = 1',
  ...copies('ui', PAGE_FILES),
  'sim/command/workers/worker.ts': 'export const one = 1',
}

export function readSource(path: string): string {
  return readFileSync(join(repository, path), 'utf8').trimEnd()
}

function copies(folder: string, names: readonly string[]): Sources {
  const paths = names.map((name) => `${folder}/${name}`)
  return Object.fromEntries(paths.map((path) => [path, readSource(path)]))
}

function scriptNames(): string[] {
  return readdirSync(join(repository, 'scripts')).filter((name) => name.endsWith('.mjs'))
}

function librarySources(): string[] {
  const declarations = readSource('package.json').matchAll(/dist\/types\/(.+)\.d\.ts/g)
  return [...declarations].map(([, path]) => `${path}.ts`)
}
