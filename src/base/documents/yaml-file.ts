import { readFileSync, statSync } from 'node:fs'
import { readFile, stat } from 'node:fs/promises'
import { decodeText, SAVE_AS_UTF_8, TextError } from './text-encoding.ts'
import {
  invalidDocument,
  parseYaml,
  tooLargeDocument,
  YAML_BYTES_MAX,
  type YamlDocument,
  type YamlOrigin,
} from './yaml-document.ts'

/**
 * Reads a YAML file. A file that is not readable gives a document with that error. Never throws.
 */
export async function readYamlFile(path: string, origin?: YamlOrigin): Promise<YamlDocument> {
  try {
    const { size } = await stat(path)
    return size > YAML_BYTES_MAX
      ? tooLargeDocument(size)
      : decodeDocument(await readFile(path), origin)
  } catch (error) {
    return unreadableDocument(error)
  }
}

/** The synchronous variant, for the start, when nothing else can be blocked. */
export function readYamlFileSync(path: string): YamlDocument {
  try {
    const { size } = statSync(path)
    return size > YAML_BYTES_MAX ? tooLargeDocument(size) : decodeDocument(readFileSync(path))
  } catch (error) {
    return unreadableDocument(error)
  }
}

function decodeDocument(bytes: Buffer, origin?: YamlOrigin): YamlDocument {
  const text = decodeYaml(bytes)
  return typeof text === 'string' ? parseYaml(text, origin) : text
}

/** The text of a file, or a document with the error if it is not Unicode. */
export function decodeYaml(bytes: Buffer): string | YamlDocument {
  try {
    return decodeText(bytes)
  } catch (error) {
    if (!(error instanceof TextError)) throw error
    const { line, column } = error
    const message = `${error.message}: ${SAVE_AS_UTF_8}`
    return invalidDocument({ path: [], line, column, code: 'file_unreadable', message })
  }
}

/** Fixes by the error code of the system. */
const FIXES: Readonly<Record<string, string>> = {
  ENOENT: 'check the path',
  EISDIR: 'it is a folder, so give a file in it',
  EACCES: 'give the user of this process read permission',
}

/** Throws the error again unless it comes from the system. */
export function unreadableDocument(error: unknown): YamlDocument {
  if (!(error instanceof Error && 'code' in error)) throw error
  const fix = FIXES[String(error.code)] ?? 'check that it is a readable file'
  const message = `cannot be read: ${error.message}: ${fix}`
  return invalidDocument({ path: [], line: 0, column: 0, code: 'file_unreadable', message })
}
