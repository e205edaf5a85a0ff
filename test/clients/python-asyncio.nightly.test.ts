import { expect, test } from 'vitest'
import { runIn } from '../applications/install.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { playScenarios } from './play-scenarios.ts'
import {
  installPython,
  nodeWith,
  noPython,
  PYTHON_PACKAGE,
  pythonProgram,
} from './python-package.ts'

const { folder } = temporaryFolder()
let installed: Promise<void> | undefined

async function command(script: string, ...words: string[]): Promise<string[]> {
  installed ??= installPython(folder, PYTHON_PACKAGE, 'uvloop==0.24.0')
  await installed
  return pythonProgram(folder, script, ...words)
}

for (const platform of ['AsyncClient', 'uvloop']) {
  playScenarios(`${platform} of Python`, {
    command: () => command('player.py', platform),
    skip: noPython,
  })
}

test('1,500 gathered calls of wait start at 50 a second, with 1,024 files', async ({ skip }) => {
  skip(noPython !== undefined, noPython)
  const { url } = await nodeWith([{ name: 'paced', limits: [{ rate: '50/s', burst: 1 }] }])
  const output = await runIn(folder, await command('paced.py', url))
  const starts: { reason: string; seconds: number }[] = JSON.parse(output)
  expect(starts.map(({ reason }) => reason)).toEqual(Array(1_500).fill('under_limit'))
  // A busy machine can delay a start, but none is early.
  const times = starts.map(({ seconds }) => seconds).toSorted((one, other) => one - other)
  expect(times.filter((seconds, at) => seconds < (at - 1) / 50)).toEqual([])
})
