import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { parse } from 'yaml'
import { recordedTimes } from './times.ts'

interface Job {
  readonly 'timeout-minutes': number
  readonly needs?: readonly string[]
  readonly uses?: string
  readonly steps?: readonly { readonly run?: string }[]
  readonly strategy?: {
    readonly matrix: {
      readonly shard?: readonly number[]
      readonly include?: readonly { readonly tests: string }[]
    }
  }
}

const WORKFLOWS = [
  { name: 'ci', suites: ['quick', 'slow'] },
  { name: 'nightly', suites: ['nightly'] },
  { name: 'release', suites: ['release'] },
  { name: 'weekly', suites: ['weekly'] },
]

function job(workflow: string, name: string): Job {
  return parse(readFileSync(`.github/workflows/${workflow}.yml`, 'utf8')).jobs[name]
}

/** The values of `--shard` in all runs of a job. */
function shardsOf({ steps = [], strategy }: Job): string[] {
  const command = steps.at(-1)?.run ?? ''
  const { shard = [], include = [] } = strategy?.matrix ?? {}
  const shards = [
    ...shard.map((index) => command.replace(/\$\{\{ matrix.shard }}/, `${index}`)),
    ...include.map(({ tests }) => command.replace(/\$\{\{ matrix.tests }}/, tests)),
  ].flatMap((line) => /--shard (\S+)/.exec(line)?.[1] ?? [])
  return shards.length === 0 ? ['1/1'] : shards
}

test.for(WORKFLOWS)(
  '$name runs every shard, and allows three times its time',
  ({ name, suites }, { skip }) => {
    const tests = job(name, 'test')
    const shards = shardsOf(tests)
    expect(shards).toEqual(shards.map((_, at) => `${at + 1}/${shards.length}`))
    const seconds = suites.map((suite) => recordedTimes(suite).totalSeconds)
    skip(seconds.includes(0), 'the time of the suite is not recorded: run it with --record')
    const minutes = seconds.reduce((sum, one) => sum + one) / 60 / shards.length
    expect(tests['timeout-minutes']).toBeGreaterThanOrEqual(3 * minutes)
  },
)

test('a release is published only after all suites', () => {
  const needed = job('release', 'publish').needs?.map((name) => job('release', name).uses ?? name)
  const called = ['ci', 'nightly', 'weekly'].map((name) => `./.github/workflows/${name}.yml`)
  expect(needed).toEqual([...called, 'test'])
})
