import { readFile } from 'node:fs/promises'
import { decodeText, SAVE_AS_UTF_8, TextError } from '../../../base/documents/text-encoding.ts'
import { parseTokens, type Token } from '../../../base/options/bearer-token.ts'

/**
 * @param ifMissing Advice for a file that does not exist.
 * @throws Error that says how to fix the file. It begins with `where`, and quotes no token.
 */
export async function readTokens(
  path: string,
  where: string,
  ifMissing = '',
): Promise<readonly Token[]> {
  const text = await readFile(path)
    .then(decodeText)
    .catch((cause) => {
      throw cause instanceof TextError
        ? new Error(`${where}: ${cause.placedMessage}: ${SAVE_AS_UTF_8}`)
        : new Error(`${where}: cannot be read${cause.code === 'ENOENT' ? ifMissing : ''}`, {
            cause,
          })
    })
  return parseTokens(text, where)
}
