import { readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { assertPreSharedKey } from '../../../cluster/libp2p/security/pre-shared-key.ts'
import { keygen, preSharedKeyText } from '../../../src/cli/commands/keygen.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'
import { RecordedTerminal } from '../recorded-terminal.ts'

describe('weir keygen', () => {
  const { folder } = temporaryFolder()

  it('creates a different valid key each time', () => {
    const key = preSharedKeyText()
    assertPreSharedKey(Buffer.from(key), 'the key')
    expect(preSharedKeyText()).not.toBe(key)
  })

  it('writes a file that only its owner can read, and prints no key', async () => {
    const path = join(folder, 'secret.key')
    const terminal = new RecordedTerminal()
    expect(await keygen({ out: path }, terminal)).toBe('ok')
    expect(statSync(path).mode & 0o777).toBe(0o600)
    assertPreSharedKey(readFileSync(path), path)
    expect(terminal.printed).toEqual([])
  })

  it('never overwrites a key', async () => {
    const path = join(folder, 'kept.key')
    await keygen({ out: path }, new RecordedTerminal())
    const before = readFileSync(path, 'utf8')
    await expect(keygen({ out: path }, new RecordedTerminal())).rejects.toMatchObject({
      exit: 'configuration',
      message: `${path} already exists, and existing keys are never overwritten: choose another name`,
    })
    expect(readFileSync(path, 'utf8')).toBe(before)
  })

  it('says why a file is not writable', async () => {
    const path = join(folder, 'missing', 'secret.key')
    await expect(keygen({ out: path }, new RecordedTerminal())).rejects.toMatchObject({
      exit: 'configuration',
      message: expect.stringContaining(`${path} cannot be written: ENOENT`),
    })
  })
})
