import { beforeEach, expect, onTestFinished, test } from 'vitest'
import { parse, stringify } from 'yaml'
import { freePorts } from '../chaos/free-ports.ts'
import { envoyPackage, startEnvoy } from '../support/envoy/envoy.ts'
import { configOfManual } from '../support/envoy/envoy-config.ts'
import { example } from '../support/manual/page-examples.ts'
import { PageShell } from '../support/manual/page-shell.ts'

// A real Envoy with the cluster and the filter of the page asks a node with the limits of the page.

const page = 'docs/applications/envoy.md'

beforeEach(({ skip }) => {
  const found = envoyPackage.install()
  if (found !== true) skip(found)
})

async function expectLimitOf300(shell: PageShell, token = 'TOKEN'): Promise<void> {
  const [clients = 0, upstream = 0] = await freePorts(2)
  const config = configOfManual(clients, upstream, Number(shell.local(':8081').slice(1)))
  const withToken = JSON.parse(JSON.stringify(config).replace('TOKEN', token))
  const envoy = await startEnvoy(shell.files.folder, withToken, clients)
  onTestFinished(() => envoy.stop('SIGKILL'))
  const send = () => fetch(`http://127.0.0.1:${clients}/`, { method: 'HEAD' })
  // Requests pass without a check until Envoy has found the node healthy.
  await expect.poll(async () => (await send()).headers.get('x-ratelimit-limit')).toMatch(/^300\b/)
  let passed = 1
  let { status } = await send()
  for (; status === 200 && passed < 1_000; passed += 1) ({ status } = await send())
  expect(status).toBe(429)
  // Tokens return meanwhile, or the next minute begins.
  expect(passed).toBeGreaterThanOrEqual(300)
  expect(passed).toBeLessThanOrEqual(600)
}

test('the file of envoyproxy/ratelimit limits each address, and `weir explain` shows it', async () => {
  const shell = await PageShell.open()
  shell.files.write('limits/gateway.yaml', example(page, 'yaml', 'descriptors:'))
  await shell.run(example(page, 'sh'))
  await expectLimitOf300(shell, (await shell.script('cat data.token')).trim())
  const explain =
    'weir explain --domain gateway --descriptor remote_address=192.0.2.1 --token-file data.token'
  expect(await shell.run(`${explain} --url http://127.0.0.1:8080`)).toContain('300')
})

test('the limits of the page on Envoy quotas apply to each user', async () => {
  const quotas = 'docs/applications/envoy-quotas.md'
  const shell = await PageShell.open()
  shell.files.write('limits/shop.yaml', example(quotas, 'yaml'))
  await shell.run(example(quotas, 'sh'))
  const explain = 'weir explain --domain shop --descriptor user=ann --url http://127.0.0.1:8080'
  expect(await shell.run(explain)).toContain('300')
})

test('the rules in the values of the chart limit each address', async () => {
  const shell = await PageShell.open()
  shell.files.write('rules.yaml', stringify(parse(example(page, 'yaml', 'rls:')).rules))
  await shell.run('weir serve --rules rules.yaml --rls 127.0.0.1:8081')
  await expectLimitOf300(shell)
})
