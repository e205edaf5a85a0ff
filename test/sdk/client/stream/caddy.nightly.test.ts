import { setTimeout as delay } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { findProgram, freePort } from '../../../../bench/harness/program.ts'
import { ScenarioNodes } from '../../../clients/scenario-nodes.ts'
import { openClient } from '../../../support/http/test-servers.ts'
import { Program } from '../../../support/proxies/proxy-program.ts'
import { folderOfTest } from '../../../support/temporary-folder.ts'

const BY_ID = 'lb_policy header Weir-Check-Id\nheader_up -Weir-Stream'

test.for(['one node', 'two nodes'])(
  '12 reloads of Caddy before %s fail no check, and count each once',
  async (size, { skip }) => {
    const found = findProgram('caddy', 'version')
    skip(found !== true, `${found}`)
    const nodes = new ScenarioNodes()
    onTestFinished(() => nodes.stop())
    const urls = [(await nodes.healthy()).url]
    if (size === 'two nodes') urls.push((await nodes.victim()).url)
    const { folder, write } = folderOfTest()
    const [port, admin] = [await freePort(), `127.0.0.1:${await freePort()}`]
    const proxy = `reverse_proxy ${urls.join(' ')} {\n${urls.length > 1 ? BY_ID : ''}\n}`
    const body = `{\nadmin ${admin}\n}\nhttp://127.0.0.1:${port} {\nbind 127.0.0.1\n${proxy}\n}\n`
    write('Caddyfile', body)
    const caddy = new Program('caddy', ['run'], folder)
    onTestFinished(() => caddy.stop('SIGKILL'))
    await caddy.listening(port)
    const client = openClient(`http://127.0.0.1:${port}`)
    let [reloads, sent, used] = [0, 0, 0]
    const reload = async () => {
      const origin = `http://${admin}`
      const headers = {
        origin,
        'content-type': 'text/caddyfile',
        'cache-control': 'must-revalidate',
      }
      for (; reloads < 12; reloads++) {
        // The client opens its next stream meanwhile.
        await delay(400)
        expect((await fetch(`${origin}/load`, { method: 'POST', headers, body })).status).toBe(200)
      }
    }
    const send = async () => {
      for (; reloads < 12; sent++) {
        expect((await client.check({ rule: 'many', key: 'a' })).failure).toBeUndefined()
      }
    }
    await Promise.all([reload(), send(), send(), send(), send()])
    for (const url of urls) {
      const { keys } = await openClient(url).usage({ rule: 'many', keys: ['a'] })
      used += keys?.[0]?.usage?.[0]?.used ?? 0
    }
    expect(used).toBe(sent)
  },
)
