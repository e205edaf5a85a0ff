import { expect, test } from 'vitest'
import { readSecretFile } from '../../../../src/runtime/cluster/keyring/secret-file.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

// Secret files are stored data: another key would split a cluster, and move all its counts.
// The expected ids are those that release 0.8.0 reads from the same bytes.

const { write } = temporaryFolder()
const KEY = `/key/swarm/psk/1.0.0/\n/base16/\n${'ab'.repeat(32)}`
const PEM = '-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n'

const utf16 = (text: string) => Buffer.from(text, 'utf16le')
const ENCODINGS: readonly ((text: string) => Buffer)[] = [
  (text) => Buffer.from(text),
  (text) => Buffer.from(`\ufeff${text}`),
  (text) => Buffer.from(text, 'latin1'),
  (text) => utf16(`\ufeff${text}`),
  (text) => utf16(`\ufeff${text}`).swap16(),
  (text) => utf16(text),
  (text) => utf16(text).swap16(),
  (text) => Buffer.concat([utf16(`\ufeff${text}`), Buffer.from('\n')]),
]

test.each([
  ['key', KEY, '350b4908 350b4908 350b4908 350b4908 350b4908 350b4908 350b4908 refused'],
  [
    'key with a line end',
    `${KEY}\n`,
    'd2e81afc d2e81afc d2e81afc d2e81afc d2e81afc d2e81afc d2e81afc refused',
  ],
  [
    'key with CRLF',
    `${KEY}\n`.replaceAll('\n', '\r\n'),
    'c2e4ffd0 d2e81afc c2e4ffd0 d2e81afc d2e81afc d2e81afc d2e81afc refused',
  ],
  [
    'key in capitals',
    KEY.toUpperCase(),
    '350b4908 350b4908 350b4908 350b4908 350b4908 350b4908 350b4908 refused',
  ],
  [
    'key with a no-break space',
    `${KEY}\u00a0`,
    'refused refused af8689b4 refused refused refused refused refused',
  ],
  ['PEM', PEM, 'e5be107b 2f3e6d53 e5be107b e5be107b e5be107b e5be107b e5be107b e5804afd'],
  [
    'PEM with a name',
    `friendlyName: Zoë\n${PEM}`,
    '44360923 a63bcc0e 55759474 55759474 55759474 55759474 55759474 3e291400',
  ],
  [
    'PEM with a zero',
    `${PEM}\0`,
    '67c8d79d ac5e8f55 67c8d79d 67c8d79d 67c8d79d 67c8d79d 67c8d79d 8ee93343',
  ],
  [
    'PEM after a zero',
    `a\0${PEM}`,
    '408c0c0d c4d2c336 408c0c0d 408c0c0d 408c0c0d 408c0c0d 408c0c0d bf7e2f61',
  ],
])('a %s keeps its id in each encoding', async (_name, text, expected) => {
  const ids: string[] = []
  for (const encode of ENCODINGS) {
    const file = await readSecretFile(write('secret.key', encode(text))).catch(() => undefined)
    ids.push(file?.keyring.primary.id ?? 'refused')
  }
  expect(ids.join(' ')).toBe(expected)
})
