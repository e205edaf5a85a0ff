import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { describe, expect, onTestFinished, test } from 'vitest'
import { buildServers } from '../support/http/http-servers.ts'
import { mainCases, runsAllCases } from '../support/main-cases.ts'
import { PATIENCE_MS } from '../support/patience.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { playScenarios } from './play-scenarios.ts'
import { installPython, noPython, PYTHON_PACKAGE, pythonProgram } from './python-package.ts'

const { folder } = temporaryFolder()
let installed: Promise<void> | undefined

async function command(script: string, ...words: string[]): Promise<string[]> {
  installed ??= installPython(folder, PYTHON_PACKAGE, 'limits==5.8.0')
  await installed
  return pythonProgram(folder, script, ...words)
}

// `AsyncClient` has the same logic, and plays them each night.
playScenarios('Client of Python', {
  command: () => command('player.py', 'Client'),
  lacks: ['timeouts'],
  skip: noPython,
})

describe('the storage for limits, beside its memory storage', () => {
  const seed = process.env.SEARCH_SEED ?? '1'
  const RULES = {
    version: 1,
    rules: [{ name: 'limits', limits: 'unlimited', limits_from_request: true }],
  }

  /** The node and the script have the same virtual time. */
  async function playSequences(strategy: string, times: string) {
    const { node, data } = buildServers({ rules: RULES })
    const url = await data.listen({ host: '127.0.0.1', port: 0 })
    onTestFinished(() => data.close())
    const uri = `${url.replace('http', 'weir')}?deadline_ms=${PATIENCE_MS}`
    const [program = '', ...words] = await command('sequences.py', uri, strategy, times, seed)
    const script = spawn(program, words, { stdio: ['pipe', 'pipe', 'inherit'] })
    onTestFinished(() => void script.kill())
    for await (const line of createInterface({ input: script.stdout })) {
      if (line.startsWith('{')) return JSON.parse(line)
      node.nowMs += Number(line)
      script.stdin.write('\n')
    }
    throw new Error('The script has ended without a result.')
  }

  test.for(
    mainCases(1, [
      ['fixed-window', 'any-time'],
      ['moving-window', 'on-grid'],
      ['sliding-window-counter', 'any-time'],
    ] as const),
  )('decides the same with %s', async ([strategy, times], { skip }) => {
    skip(noPython !== undefined, noPython)
    const { differences, seen } = await playSequences(strategy, times)
    expect(differences).toEqual([])
    for (const what of ['hit True', 'hit False', 'test True', 'test False', 'remaining', 'clear']) {
      expect(seen[what], what).toBeGreaterThan(20)
    }
  })

  if (runsAllCases()) {
    test.for(['fixed-window', 'moving-window', 'sliding-window-counter'])(
      'refuses no hit that comes 2 ms after the period, with %s',
      async (strategy, { skip }) => {
        skip(noPython !== undefined, noPython)
        expect(await playSequences(strategy, 'steady')).toEqual({
          differences: [],
          seen: { 'hit True': 72, reset: 72 },
        })
      },
    )

    test('never admits more with moving-window, at any time', async ({ skip }) => {
      skip(noPython !== undefined, noPython)
      const { differences, seen } = await playSequences('moving-window', 'any-time')
      expect(differences).toEqual([])
      expect(seen['hit True']).toBeGreaterThan(200)
    })
  }
})
