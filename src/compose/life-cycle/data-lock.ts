import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { lstat, open, readdir, rm, utimes } from 'node:fs/promises'
import { connect, createServer } from 'node:net'
import { uptime } from 'node:os'
import { join } from 'node:path'
import { setTimeout as after } from 'node:timers/promises'
import { hasCode } from '../../base/data-file.ts'

// A node listens on a Unix socket in its data directory. The kernel ends that with the process, and other
// containers with the same volume can connect to it. A file with a process id could do neither.

const LOCK_NAME = /^lock-[\da-f]{8}$/
/** Longer paths of sockets are cut off without an error. */
const SOCKET_PATH_BYTES_MAX = 103
/** Nodes that start at the same moment see each other, and all step back. After a random pause, one is first. */
const ATTEMPTS = 6
const PAUSE_MS_MAX = 100

export interface DataLock {
  /**
   * The time since the first start after the last planned stop, or after the start of the machine. It is 0
   * unless the former node has crashed.
   */
  readonly sinceFirstStartMs: number
  /** From now on, the end of this process does not count as a crash. Never rejects. */
  planStop(): Promise<void>
  release(): Promise<void>
}

/** The folder cannot hold a socket, as on some shared file systems. */
export class UnlockableError extends Error {}

/**
 * Reserves an existing folder for this process.
 *
 * @throws Error if another node uses it, or `UnlockableError`
 */
export async function lockDataDir(folder: string): Promise<DataLock> {
  for (let attempt = 1; attempt <= ATTEMPTS; attempt++) {
    const lock = await tryLock(folder)
    if (lock !== undefined) return lock
    await after(Math.random() * PAUSE_MS_MAX)
  }
  throw new Error(
    `another node uses the data directory ${folder}: stop that node, or give each node a data directory of its own`,
  )
}

/** Each process opens its own socket before it looks for others, so two of them cannot miss each other. */
async function tryLock(folder: string): Promise<DataLock | undefined> {
  const own = await openSocket(folder)
  try {
    const others = (await readdir(folder)).filter(
      (name) => LOCK_NAME.test(name) && name !== own.name,
    )
    const areHeld = await Promise.all(others.map((name) => isHeld(own.addressOf(name))))
    if (areHeld.includes(true)) return void (await own.close())
    const ages = await Promise.all(others.map((name) => takeOver(join(folder, name))))
    const sinceFirstStartMs = Math.max(0, ...ages)
    // The time of the socket is that of the first start.
    const setTime = (ms: number) => utimes(join(folder, own.name), ms / 1_000, ms / 1_000)
    await setTime(Date.now() - sinceFirstStartMs)
    return { sinceFirstStartMs, planStop: () => setTime(0).catch(ignore), release: own.close }
  } catch (error) {
    await own.close()
    // Another process has removed the socket just before it listened.
    if (hasCode(error, ['ENOENT'])) return undefined
    throw error
  }
}

async function openSocket(folder: string) {
  const name = `lock-${randomBytes(4).toString('hex')}`
  const isLong = Buffer.byteLength(join(folder, name)) > SOCKET_PATH_BYTES_MAX
  // Linux has a short path for each open folder.
  const handle = isLong ? await open(folder, 'r') : undefined
  const addressOf = (file: string) => join(handle ? `/proc/self/fd/${handle.fd}` : folder, file)
  const server = createServer((socket) => socket.destroy()).unref()
  const close = async () => {
    // This also removes the socket.
    await new Promise((resolve) => server.close(resolve))
    await handle?.close()
  }
  try {
    // The next node may run as another user.
    server.listen({ path: addressOf(name), exclusive: true, writableAll: true })
    await once(server, 'listening')
  } catch (cause) {
    await close()
    throw new UnlockableError(`the data directory ${folder} cannot be locked`, { cause })
  }
  // A process without free descriptors cannot accept, and still holds the lock.
  server.on('error', ignore)
  return { name, addressOf, close }
}

/** The kernel also accepts the connection for a process that is paused. */
async function isHeld(address: string): Promise<boolean> {
  const socket = connect(address)
  try {
    await once(socket, 'connect')
    return true
  } catch (error) {
    // Only a socket with a listener can have a full queue.
    return hasCode(error, ['EAGAIN'])
  } finally {
    socket.destroy()
  }
}

/** Removes the socket of a node that has ended. Returns its age, or 0 if it is older than the start of the machine. */
async function takeOver(path: string): Promise<number> {
  const found = await lstat(path).catch(ignore)
  // In a folder for all users, only the owner may remove it.
  await rm(path, { force: true }).catch(ignore)
  const ageMs = Date.now() - (found?.mtimeMs ?? 0)
  return ageMs < uptime() * 1_000 ? ageMs : 0
}

function ignore(): undefined {
  return undefined
}
