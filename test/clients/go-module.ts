import { spawnSync } from 'node:child_process'
import { runIn } from '../applications/install.ts'
import { example, lineOf } from '../support/manual/page-examples.ts'
import { repository } from '../support/repository-copy.ts'

/** Why programs in Go cannot be built here. */
export const WITHOUT_GO =
  spawnSync('go', ['version']).status === 0 ? undefined : 'go is not on the path'

/**
 * Builds the `main.go` of a folder to `program`, with the commands of the manual.
 * `origin` is the host and path of a repository with the module `weir`. Default: this clone.
 * `modules` are other dependencies, as `path@version`.
 */
export async function buildWithWeir(
  folder: string,
  origin?: string,
  variables: NodeJS.ProcessEnv = {},
  modules: readonly string[] = [],
): Promise<void> {
  const commands = example('docs/applications/go.md', 'sh', '../weir')
  const replace =
    origin === undefined
      ? lineOf(commands, '../weir').replace('../weir', `'${repository}'`)
      : example('docs/applications/go.md', 'sh', '@main').replace('git.example.com/weir', origin)
  const lines = [
    'go mod init application',
    replace,
    ...modules.map((module) => `go mod edit -require ${module}`),
    lineOf(commands, 'tidy'),
    'go build -o program .',
  ]
  await runIn(folder, ['sh', '-ec', lines.join('\n')], variables)
}
