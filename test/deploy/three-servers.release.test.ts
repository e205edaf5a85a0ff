import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as after } from 'node:timers/promises'
import { afterAll, beforeAll, expect, test } from 'vitest'
import {
  type LinuxServer,
  missingForServers,
  ServerRoom,
} from '../support/installation/linux-servers.ts'
import { examplesOf } from '../support/manual/page-examples.ts'
import { readRepositoryFile } from './read-file.ts'

// Follows docs/operation/deploy.md literally: its blocks run as they are, on the servers that it names. Each is
// Debian 12 with systemd and without Node. Packages of Debian that the page installs are there already,
// because these servers reach only each other.

// TEST_DEBIAN can name a folder that keeps Debian for the next run.
const { TEST_RELEASE = '', TEST_DEBIAN } = process.env
const missing =
  TEST_RELEASE === ''
    ? 'set TEST_RELEASE to the folder that `npm run release` has written'
    : missingForServers()

const page = readRepositoryFile('docs/operation/deploy.md')
/** Each block for the shell, after a line that begins with the place where it runs. */
const STEPS = [...page.matchAll(/^\*\*(On [^*]+)\*\*[^`]*(?:`[^`]+`[^`]*)*\n```sh\n(.*?)^```$/gms)]

const WAIT_MS_MAX = 120_000

let room: ServerRoom | undefined
let servers: readonly LinuxServer[]
let balancer: LinuxServer

beforeAll(async () => {
  if (missing !== undefined) return
  room = new ServerRoom(TEST_DEBIAN)
  servers = [
    await room.start('one', '10.0.0.1'),
    await room.start('two', '10.0.0.2'),
    await room.start('three', '10.0.0.3'),
  ]
  balancer = await room.start('balancer', '10.0.0.9')
  for (const server of servers) {
    server.receive(releasedFile('_amd64.deb'))
    runOn(server, 'sudo systemd-run --quiet caddy respond --listen :3000 "$(hostname)"')
  }
}, 1_200_000)
afterAll(() => room?.close(), 120_000)

function releasedFile(ending: string): string {
  const name = readdirSync(TEST_RELEASE).find((file) => file.endsWith(ending))
  return join(TEST_RELEASE, name ?? expect.unreachable(`${TEST_RELEASE} has no ${ending}`))
}

function runOn(server: LinuxServer, script: string): string {
  const { status, output } = server.run(script)
  expect(status, `${script}\n${output}`).toBe(0)
  return output
}

function placesOf(text: string): readonly LinuxServer[] {
  const places: Record<string, readonly LinuxServer[]> = {
    'On each server': servers,
    'On the first server': servers.slice(0, 1),
    'On any server': servers.slice(1, 2),
    'On the load balancer': [balancer],
  }
  return places[text] ?? expect.unreachable(`no server is called "${text}"`)
}

/** Repeats a command until its output is as expected. This machine may be busy. */
async function waitFor(server: LinuxServer, script: string, expected: RegExp): Promise<void> {
  const startMs = performance.now()
  for (;;) {
    const { output } = server.run(script)
    if (expected.test(output)) return
    if (performance.now() - startMs > WAIT_MS_MAX) expect(output).toMatch(expected)
    await after(1_000)
  }
}

/** The statuses that a client with this address gets for a number of requests. */
function request(count: number, client: string): string[] {
  const address = `sudo ip address replace ${client}/24 dev eth0`
  const form = "-s -o /dev/null -w '%{http_code}\\n'"
  const ask = `curl ${form} --interface ${client} 'http://10.0.0.9/[1-${count}]'`
  return runOn(balancer, `${address}\n${ask}`).trim().split('\n')
}

test('the page leads to one limit on three servers, which survives the loss of one', async ({
  skip,
}) => {
  skip(missing !== undefined, missing)
  expect(STEPS.map(([, , script]) => script)).toEqual(examplesOf('docs/operation/deploy.md', 'sh'))
  for (const [, place = '', script = ''] of STEPS) {
    for (const server of placesOf(place)) {
      if (script === 'weir doctor\n')
        await waitFor(server, script, /all 2 other members are linked/)
      else runOn(server, script)
    }
  }
  const [one, two, three] = servers as [LinuxServer, LinuxServer, LinuxServer]
  expect(runOn(one, 'command -v node || echo none')).toBe('none\n')
  // Copying keeps the owner.
  for (const server of servers) {
    expect(runOn(server, 'stat --format "%U %a" /etc/weir/secret.key')).toBe('weir 600\n')
  }

  // 100 at once with an overshoot of 25, and then 100 in a minute.
  expect(page).toContain('429 after 100 to 125 requests')
  const startMs = performance.now()
  const statuses = request(300, '10.0.0.21')
  const refilled = Math.ceil((performance.now() - startMs) / 600)
  const allowed = statuses.filter((status) => status === '200').length
  expect(allowed).toBeGreaterThanOrEqual(100)
  expect(allowed).toBeLessThanOrEqual(125 + refilled)
  expect(new Set(statuses)).toEqual(new Set(['200', '429']))

  // Meanwhile, another client asks all the time.
  const log = '/tmp/statuses'
  const loop = `while sleep 0.1; do curl -s -o /dev/null -w '%{http_code}\\n' 10.0.0.9; done >${log}`
  runOn(balancer, `sudo systemd-run --quiet --unit client sh -c "${loop}"`)
  runOn(two, 'sudo systemctl restart weir')
  await three.cutPower()
  await waitFor(one, 'weir doctor', /three (is unreachable|has failed)/)
  const seen = runOn(balancer, `sudo systemctl stop client; sort -u ${log}`)
  expect(
    seen
      .trim()
      .split('\n')
      .filter((status) => status !== '429'),
  ).toEqual(['200'])
}, 1_800_000)

test('an update keeps identity, data and options, and purging removes them', ({ skip }) => {
  skip(missing !== undefined, missing)
  const [server] = servers as [LinuxServer]
  const state = `sudo sha256sum /var/lib/weir/identity.key /etc/weir/*
    systemctl is-active weir`
  const processId = 'systemctl show --property MainPID weir'
  const before = [runOn(server, state), runOn(server, processId)]
  // For the package, this is an update.
  runOn(server, 'sudo apt-get install --yes --reinstall ./weir_*.deb')
  expect(runOn(server, state)).toBe(before[0])
  expect(runOn(server, processId)).not.toBe(before[1])

  runOn(server, 'sudo apt-get remove --yes weir')
  runOn(server, 'sudo test -e /var/lib/weir/identity.key -a -e /etc/weir/secret.key')
  expect(server.run('systemctl is-active weir').output).toBe('inactive\n')
  runOn(server, 'sudo apt-get purge --yes weir')
  expect(
    server.run('ls -d /var/lib/weir /etc/weir /etc/systemd/system/*/weir*').output,
  ).not.toMatch(/^\//m)
}, 600_000)

test('the package for RPM installs the same service', async ({ skip }) => {
  skip(missing !== undefined, missing)
  const server = (await room?.start('rpm', '10.0.0.4')) as LinuxServer
  server.receive(releasedFile('.x86_64.rpm'))
  // Debian's packages provide what this one needs, but rpm does not know them.
  const rpm = 'sudo rpm --force-debian --nodeps'
  runOn(server, `${rpm} --install weir-*.rpm\nsudo systemctl enable --now weir`)
  await waitFor(server, 'weir doctor', /has found no other node: it has no seeds/)
  runOn(server, `${rpm} --upgrade --force weir-*.rpm`)
  expect(runOn(server, 'systemctl is-active weir')).toBe('active\n')
  runOn(server, `${rpm} --erase weir`)
  expect(server.run('systemctl is-active weir').output).toBe('inactive\n')
  runOn(server, 'sudo test -e /var/lib/weir/identity.key -a ! -e /usr/bin/weir')
}, 600_000)
