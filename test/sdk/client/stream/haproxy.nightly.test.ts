import { setTimeout as delay } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { findProgram, freePort } from '../../../../bench/harness/program.ts'
import { Relay } from '../../../support/http/check-streams.ts'
import { openClient, startServers } from '../../../support/http/test-servers.ts'
import { Program } from '../../../support/proxies/proxy-program.ts'
import { folderOfTest } from '../../../support/temporary-folder.ts'
import { CHECK } from '../sample-check.ts'

test('a busy stream leaves a node that a reload of HAProxy has removed', async ({ skip }) => {
  const found = findProgram('haproxy', '-v')
  skip(found !== true, `${found}`)
  const { folder, write } = folderOfTest()
  const port = await freePort()
  const startWith = ({ url }: Relay, ...words: string[]) => {
    const timeouts = ['connect', 'client', 'server'].map((name) => `timeout ${name} 60s`)
    const lines = [`bind 127.0.0.1:${port}`, 'mode http', `server node ${new URL(url).host}`]
    const file = write(
      `${new URL(url).port}.cfg`,
      `listen weir\n  ${[...lines, ...timeouts].join('\n  ')}\n`,
    )
    const program = new Program('haproxy', ['-db', '-f', file, ...words], folder)
    onTestFinished(() => program.stop('SIGKILL'))
    return program
  }
  const [removed, added] = [
    await Relay.start((await startServers()).url),
    await Relay.start((await startServers()).url),
  ]
  const first = startWith(removed)
  await first.listening(port)
  const client = openClient(`http://127.0.0.1:${port}`)
  const checkUntil = async (isDone: () => boolean) => {
    for (const endMs = performance.now() + 20_000; !isDone(); await delay(10)) {
      expect(performance.now()).toBeLessThan(endMs)
      const answers = await Promise.all([client.check(CHECK), client.check(CHECK)])
      expect(answers.flatMap(({ failure }) => failure ?? [])).toEqual([])
    }
  }
  await checkUntil(() => removed.lineSizes.length > 10)
  startWith(added, '-sf', `${first.process.pid}`)
  // The old process ends with its last connection.
  await checkUntil(() => first.process.exitCode !== null && added.lineSizes.length > 10)
  expect(added.count('POST /v1/check')).toBe(0)
})
