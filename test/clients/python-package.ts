import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { runIn } from '../applications/install.ts'
import { type RealNode, startNode, stopProcess } from '../support/processes/real-node.ts'
import { repository } from '../support/repository-copy.ts'
import { folderOfTest } from '../support/temporary-folder.ts'

export const PYTHON_PACKAGE = join(repository, 'clients/python')

const PROBE = 'import pip, sys; assert sys.version_info >= (3, 15)'

/** Why this machine cannot run the package. */
export const noPython =
  spawnSync('python3', ['-c', PROBE]).status === 0
    ? undefined
    : 'needs python3 of version 3.15 or later, with pip'

/** Installs packages into a folder. `pythonWith` runs programs that import them. */
export async function installPython(folder: string, ...packages: string[]): Promise<void> {
  const options = ['--quiet', '--no-compile', '--target', join(folder, 'packages')]
  await runIn(folder, ['python3', '-m', 'pip', 'install', ...options, ...packages])
}

export function pythonWith(folder: string): string[] {
  return ['env', `PYTHONPATH=${join(folder, 'packages')}`, 'python3']
}

/** The words that start a program of the folder `python`. */
export function pythonProgram(folder: string, script: string, ...words: string[]): string[] {
  return [...pythonWith(folder), join(import.meta.dirname, 'python', script), ...words]
}

/** A real node without peers, which ends with the running test. */
export async function nodeWith(
  rules: readonly object[],
  prefix: readonly string[] = [],
): Promise<RealNode> {
  const file = folderOfTest().write('rules.json', JSON.stringify({ version: 1, rules }))
  const ports = ['--listen', '127.0.0.1:0', '--admin', '127.0.0.1:0', '--peer-listen', 'none']
  const node = await startNode('node', ['--rules', file, ...ports], prefix)
  onTestFinished(() => stopProcess(node.process, 'SIGKILL'))
  return node
}
