import { spawnSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { expect, onTestFinished, test } from 'vitest'
import { Slots } from '../../../src/compose/embedded/slots.ts'

async function claim(slots: Slots, preferred: number[] = []) {
  const slot = await slots.claim(preferred, (socket) => socket.destroy())
  onTestFinished(() => void slot.server.close())
  return slot
}

test.each([process.platform, 'darwin'] as const)(
  'on %s, processes that start at once get different slots, and see each other',
  async (platform) => {
    const slots = new Slots(randomUUID(), platform)
    const claimed = await Promise.all([claim(slots), claim(slots), claim(slots, [5, 1_000])])
    expect(claimed.map(({ index }) => index).sort()).toEqual([0, 1, 5])
    expect(await slots.visitOthers(0)).toHaveLength(2)
    expect(await new Slots(randomUUID(), platform).visitOthers(0)).toEqual([])
  },
)

test('where sockets are files, that of a killed process is replaced', async () => {
  const slots = new Slots(randomUUID(), 'darwin')
  const { server } = await claim(slots)
  const path = JSON.stringify(server.address())
  server.close()
  const killed = `require('net').createServer().listen(${path}, () => process.kill(process.pid, 9))`
  expect(spawnSync(process.execPath, ['-e', killed]).signal).toBe('SIGKILL')
  expect(await claim(slots)).toMatchObject({ index: 0 })
})
