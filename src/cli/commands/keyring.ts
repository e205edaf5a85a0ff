import { randomUUID } from 'node:crypto'
import { lstat, realpath, stat } from 'node:fs/promises'
import { setTimeout as delay } from 'node:timers/promises'
import { ignoreMissingFile, replaceFile } from '../../base/data-file.ts'
import { expandHome } from '../../base/expand-home.ts'
import { CommandError, type ExitCode } from '../../base/terminal/exit-code.ts'
import { renderTable } from '../../base/terminal/table.ts'
import type { Terminal } from '../../base/terminal/terminal.ts'
import { describeGroups, keysOfMembers, keysText } from '../../insight/health/keyring-check.ts'
import {
  type ClusterKey,
  clusterKeyOf,
  KEYS_MAX,
  type Keyring,
  primaryFirst,
  retireKeys,
} from '../../runtime/cluster/keyring/keyring.ts'
import { formatKeyring } from '../../runtime/cluster/keyring/keyring-format.ts'
import { hashesOfUsualCopies, idsOfCopies } from '../../runtime/cluster/keyring/line-ends.ts'
import { readSecretFile, type SecretFile } from '../../runtime/cluster/keyring/secret-file.ts'
import type { AccessOptions } from '../node-client.ts'
import { fetchNodeStatus } from './doctor.ts'
import { preSharedKeyText } from './keygen.ts'

// `weir keyring`: the steps of a change of the cluster's key. They change a file and never print a key.

const WAIT_INTERVAL_MS = 500
const STANDARD_INPUT = '-'

interface FileOptions {
  readonly file: string
}

interface KeyOptions extends FileOptions {
  readonly id?: string
}

interface WaitOptions extends FileOptions, AccessOptions {
  readonly admin: string
  /** In seconds. */
  readonly timeout: number
}

/** `weir keyring add` */
export async function addKey(
  { file, out }: FileOptions & { readonly out?: string },
  terminal: Terminal,
): Promise<ExitCode> {
  const { format, keyring } = await read(file)
  if (format === 'pem' && out === undefined) {
    throw refusal(
      `${file} is a private key, which is never overwritten: write the keyring to a new file with --out secret.key, and make that the secret file of all nodes`,
    )
  }
  if (keyring.keys.length >= KEYS_MAX)
    throw refusal(`${file} has ${KEYS_MAX} keys, which is the maximum: use "weir keyring remove"`)
  const key = clusterKeyOf(Buffer.from(preSharedKeyText()))
  if (out !== undefined && (await lstat(expandHome(out)).catch(() => undefined)) !== undefined)
    throw refusal(`${out} already exists, and is never overwritten: choose another name`)
  const copies = format === 'key' && { otherHashes: hashesOfUsualCopies(keyring.primary.bytes) }
  await write(out ?? file, { ...keyring, ...copies, keys: [...keyring.keys, key] })
  terminal.print(`added key ${key.id}`)
  terminal.printError(nextStep(out ?? file, 'use'))
  return 'ok'
}

/** `weir keyring use` */
export async function useKey({ file, id }: KeyOptions, terminal: Terminal): Promise<ExitCode> {
  const { keyring } = await read(file)
  if (keyring.keys.length === 1)
    throw refusal(`${file} has only one key: begin with "weir keyring add"`)
  const primary = findKey(keyring, id ?? keyring.keys.at(-1)?.id, file)
  await write(file, { ...keyring, primary })
  terminal.print(`key ${primary.id} is primary`)
  terminal.printError(nextStep(file, 'remove'))
  return 'ok'
}

/** `weir keyring remove` */
export async function removeKey({ file, id }: KeyOptions, terminal: Terminal): Promise<ExitCode> {
  const { keyring } = await read(file)
  const { keys, primary } = keyring
  // Without an id, a new key is never removed: the operator may have forgotten to use it.
  const older = keys.slice(0, keys.indexOf(primary))
  const removed = id === undefined ? older : [findKey(keyring, id, file)]
  if (removed.length === 0) {
    throw refusal(
      `${file} has no key that is older than the primary one: "weir keyring add" and "use" come first. To remove a newer key, name its id`,
    )
  }
  if (removed.includes(primary))
    throw refusal(`key ${id} is primary: first choose another one with "weir keyring use"`)
  await write(file, retireKeys(keyring, removed, Date.now()))
  for (const key of removed) terminal.print(`removed key ${key.id}`)
  terminal.printError(nextStep(file))
  return 'ok'
}

/** `weir keyring list` */
export async function listKeys({ file }: FileOptions, terminal: Terminal): Promise<ExitCode> {
  const { keys, primary, retired } = (await readFileOrInput(file)).keyring
  const rows = [
    ...keys.map(({ id }) => [id, id === primary.id ? 'primary' : 'accepted']),
    ...retired.map(({ id, untilMs }) => {
      return [id, `retired: its reservations settle until ${new Date(untilMs).toISOString()}`]
    }),
  ]
  terminal.print(...renderTable(['KEY', 'STATE'], rows, terminal))
  return 'ok'
}

/** `weir keyring wait` */
export async function waitForKeys(
  { file, admin, timeout, ...access }: WaitOptions,
  terminal: Terminal,
): Promise<ExitCode> {
  const { keyring } = await readFileOrInput(file)
  const wanted = keysText(primaryFirst(keyring).map(({ id }) => id))
  const [first = keyring.primary] = keyring.keys
  const idsOfFirst = idsOfCopies(first.bytes)
  const inFile = (id: string) => (idsOfFirst.has(id) ? first.id : id)
  const endMs = performance.now() + timeout * 1_000
  for (let shown = ''; ; await delay(WAIT_INTERVAL_MS)) {
    const members = keysOfMembers(await fetchNodeStatus(admin, access))
    const behind = members.filter(({ keys = [] }) => keysText(keys.map(inFile)) !== wanted)
    if (behind.length === 0) {
      const nodes = members.length === 1 ? 'the only node' : `all ${members.length} nodes`
      terminal.print(`${nodes}: ${wanted}`)
      return 'ok'
    }
    const groups = describeGroups(behind)
    if (performance.now() >= endMs) {
      const reasons = new Set(behind.flatMap(({ refused }) => refused ?? []))
      const fix =
        'give them this file before the next step; for members that have left for good, use "weir cluster forget"'
      const lines = [`not all nodes have the keys of ${file} (${wanted})`, ...groups, ...reasons]
      throw new CommandError([...lines, fix], { exit: 'unwell' })
    }
    const progress = `waiting for ${behind.length} of ${members.length} nodes`
    if (progress !== shown) terminal.printError(progress)
    shown = progress
  }
}

function nextStep(file: string, step?: string): string {
  const then = step === undefined ? '' : `; then "weir keyring ${step}"`
  return `next: give ${file} to all nodes, and run "weir keyring wait"${then}`
}

function findKey({ keys }: Keyring, id: string | undefined, file: string): ClusterKey {
  const key = keys.find((one) => one.id === id)
  if (key !== undefined) return key
  // The argument is not repeated: it may be a key instead of its id.
  throw refusal(`${file} has no key with this id: it has ${keys.map((one) => one.id).join(', ')}`)
}

function read(file: string): Promise<SecretFile> {
  if (file === STANDARD_INPUT) throw refusal('this step cannot change standard input: name a file')
  return readFileOrInput(file)
}

function readFileOrInput(file: string): Promise<SecretFile> {
  const content = file === STANDARD_INPUT ? process.stdin : undefined
  return readSecretFile(expandHome(file), content).catch((error: Error) => {
    const cause = error.cause instanceof Error ? `: ${error.cause.message}` : ''
    throw refusal(`${error.message}${cause}`)
  })
}

/** Replaces the file in one step. Only its owner can read it, and that stays the same user. */
async function write(file: string, keyring: Keyring): Promise<void> {
  const retired = keyring.retired.filter(({ untilMs }) => untilMs > Date.now())
  try {
    const path = (await realpath(expandHome(file)).catch(ignoreMissingFile)) ?? expandHome(file)
    const owner = await stat(path).catch(ignoreMissingFile)
    await replaceFile(
      path,
      async (handle) => {
        // An administrator changes the file of the node's user.
        if (owner !== undefined && owner.uid !== (await handle.stat()).uid)
          await handle.chown(owner.uid, owner.gid)
        await handle.writeFile(formatKeyring({ ...keyring, retired }))
      },
      { suffix: `.${randomUUID()}` },
    )
  } catch (error) {
    const fix = 'run the command as the owner of the file and its folder, or on a copy'
    throw refusal(`${file} cannot be written: ${(error as Error).message}: ${fix}`)
  }
}

function refusal(message: string): CommandError {
  return new CommandError(message, { exit: 'configuration' })
}
