import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { repository } from '../repository-copy.ts'
import { example, examplesOf } from './page-examples.ts'

/** The rules files of the pages with recipes. */
export const RECIPE_RULES = {
  Express: example('docs/tasks/recipes.md', 'yaml'),
  Provider: example('docs/tasks/provider-limits.md', 'yaml'),
}

/** The code of each page is one program. */
const PROGRAMS = {
  Express: examplesOf('docs/tasks/recipes.md', 'ts').join('\n'),
  Fastify: readFileSync(join(repository, 'test/applications/fastify/recipes.ts'), 'utf8'),
  Provider: example('docs/tasks/provider-limits.md', 'ts'),
}

/** Makes an empty folder a project that uses Weir, and compiles each recipe there to `NAME.js`. */
export function compileRecipes(project: string, names: readonly (keyof typeof PROGRAMS)[]): void {
  mkdirSync(join(project, 'node_modules/@types'), { recursive: true })
  symlinkSync(repository, join(project, 'node_modules/weir'), 'dir')
  for (const name of ['express', 'fastify', '@types/node', '@types/express']) {
    symlinkSync(join(repository, 'node_modules', name), join(project, 'node_modules', name), 'dir')
  }
  writeFileSync(join(project, 'package.json'), '{ "type": "module" }')
  for (const name of names) writeFileSync(join(project, `${name}.ts`), PROGRAMS[name])
  const tsc = join(repository, 'node_modules/typescript/bin/tsc')
  const flags = ['--strict', '--module', 'nodenext', '--target', 'es2022', '--types', 'node']
  const files = names.map((name) => `${name}.ts`)
  execFileSync(process.execPath, [tsc, ...flags, '--skipLibCheck', ...files], {
    cwd: project,
    encoding: 'utf8',
  })
}
