import { expect, test } from 'vitest'
import { PATIENCE_MS } from '../../support/patience.ts'
import { runProgram } from './run-program.ts'

// `test/cluster/integration/blocked-node.slow.test.ts` judges the durations of checks, in virtual time.

const KEYS = 10
const PAUSES_MS = [50, 0, 500, 0, 50]

/** Each application says how many checks of each rule it has made, and how many were not admitted. */
function application(name: string, seeds: readonly string[], work: string) {
  return runProgram(`
    const node = await start({ seeds: ${JSON.stringify(seeds)} }, { name: '${name}' })
    say(node.peerAddresses)
    await hear()
    const answers = []
    const check = () => {
      const number = answers.length / 2
      answers.push(node.check({ rule: 'quota', key: 'k' + (number % ${KEYS}) }))
      answers.push(node.check({ rule: 'api', key: 'k' + Math.floor(number / 30) }))
    }
    const load = setInterval(check, 50)
    ${work}
    clearInterval(load)
    const refused = (await Promise.all(answers)).filter(({ allowed }) => !allowed)
    say({ admitted: answers.length / 2, refused })
    while ((await hear()) === 'usage') {
      const keys = Array.from({ length: ${KEYS} }, (_, number) => 'k' + number)
      const { keys: all } = await node.usage({ rule: 'quota', keys })
      say(all?.reduce((sum, { usage }) => sum + usage?.[0].used, 0) ?? null)
    }
    await node.close()
    say('closed')`)
}

test('an application that blocks for 2 s again and again gets no customer refused, and each check counts once', async () => {
  const first = application('first', [], 'await hear()')
  const seeds = await first.hear<string[]>()
  const second = application('second', seeds, 'await hear()')
  await second.hear()
  const blocked = application(
    'blocked',
    seeds,
    `for (const pauseMs of ${JSON.stringify(PAUSES_MS)}) {
      await after(pauseMs)
      for (let request = 0; request < 10; request++) check()
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2_000)
    }`,
  )
  await blocked.hear()
  for (const program of [first, second, blocked]) program.tell('begin')
  type Result = { admitted: number; refused: unknown[] }
  const results = [await blocked.hear<Result>()]
  for (const program of [first, second]) {
    program.tell('stop')
    results.push(await program.hear<Result>())
  }
  expect(results.flatMap(({ refused }) => refused)).toEqual([])

  const admitted = results.reduce((sum, result) => sum + result.admitted, 0)
  const used = () => {
    first.tell('usage')
    return first.hear()
  }
  await expect.poll(used, { timeout: PATIENCE_MS }).toBe(admitted)
  blocked.tell('close')
  await blocked.hear()
  await expect.poll(used, { timeout: PATIENCE_MS }).toBe(admitted)
})
