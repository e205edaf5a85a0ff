import { expect, test } from 'vitest'
import { readTokens } from '../../../../src/protocols/server/auth/token-file.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

const { write } = temporaryFolder()
const secret = 'a'.repeat(32)
const read = (content: Buffer) => readTokens(write('admin.token', content), 'token file')

test.each(['utf8', 'utf16le'] as const)('a token file can have the mark of %s', async (name) => {
  const tokens = await read(Buffer.from(`\ufeff${secret} ana\r\n`, name))
  expect(tokens).toMatchObject([{ secret, name: 'ana' }])
})

test.each([
  ['latin1', 'line 2, column 36 has bytes that are not UTF-8'],
  ['utf16le', 'line 1, column 2 has a zero byte, like UTF-16 without a byte-order mark'],
] as const)('the error about %s has a place, and quotes no token', async (name, fault) => {
  await expect(read(Buffer.from(`${secret}\n${secret} zoë`, name))).rejects.toMatchObject({
    message: `token file: ${fault}: save the file as UTF-8`,
  })
})
