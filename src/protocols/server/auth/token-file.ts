import { readFile } from 'node:fs/promises'
import { decodeText, SAVE_AS_UTF_8, TextError } from '../../../base/documents/text-encoding.ts'
import { parseTokens, type Token } from '../../../base/options/bearer-token.ts'

/** @throws Error that says how to fix the file. It begins with `where`, and quotes no token. */
export async function readTokens(path: string, where: string): Promise<readonly Token[]> {
  let text: string
  try {
    text = decodeText(await readFile(path))
  } catch (cause) {
    const problem =
      cause instanceof TextError ? `${cause.placedMessage}: ${SAVE_AS_UTF_8}` : 'cannot be read'
    throw new Error(`${where}: ${problem}`, { cause })
  }
  return parseTokens(text, where)
}
