import { X509Certificate } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import {
  decodeWithFaults,
  SAVE_AS_UTF_8,
  ZERO_FAULT,
} from '../../../base/documents/text-encoding.ts'

/** What a file must contain, as the last words of the label of its sections. */
export type PemLabel = 'CERTIFICATE' | 'PRIVATE KEY'

/**
 * Reads the sections of a PEM file that have this label. OpenSSL silently ignores a section that it
 * does not recognise, and with it an authority. Therefore every section must be complete.
 *
 * @throws Error that names the file and says how to fix it. `what` says what the file is for.
 */
export async function readPem(what: string, file: string, label: PemLabel): Promise<string> {
  let text: string
  try {
    // Text between the sections can be in any encoding.
    text = decodeWithFaults(await readFile(file))
  } catch (cause) {
    throw new Error(`${what} ${file}: cannot be read`, { cause })
  }
  const sections = (text.match(sectionPattern(label)) ?? []).map(withLineBreaks)
  const problem = findProblem(text, label, sections)
  if (problem !== undefined) throw new Error(`${what} ${file}: ${problem}`)
  return sections.map((section) => `${section}\n`).join('')
}

/** OpenSSL stops at an empty line, and needs a line break after the first line. */
function withLineBreaks(section: string): string {
  return section.replace(/^(-+[^-]+-+)([^-]*)/, (_, first: string, body: string) => {
    return `${first}\n${body.trim().replace(/\s+/g, '\n')}\n`
  })
}

/** A complete section. It does not contain the start of another one. */
function sectionPattern(label: string): RegExp {
  return new RegExp(
    `-----BEGIN ([A-Z0-9 ]*${label})-----(?:(?!-----)[\\s\\S])*-----END \\1-----`,
    'g',
  )
}

function findProblem(
  text: string,
  label: PemLabel,
  sections: readonly string[],
): string | undefined {
  if (!text.includes(label)) {
    const problem = `is not a PEM file with a section "-----BEGIN ${label}-----"`
    if (!text.includes('\0')) return problem
    return text.startsWith('0')
      ? `${problem}; convert it with "openssl x509" or "openssl pkey"`
      : `${problem}, and ${ZERO_FAULT}; ${SAVE_AS_UTF_8}`
  }
  if (/-----\\n/.test(text)) return 'has "\\n" as text; write line breaks instead'
  if (/^[^\S\r\n]+-----[BE]/m.test(text)) return 'has indented lines; remove the spaces before them'
  const rest = text.replace(sectionPattern(''), '')
  if (sections.length === 0 || /-----[BE]|-----.*CERTIFICATE|CERTIFICATE-----/.test(rest)) {
    return 'has a section without its first or last line; copy the complete file'
  }
  const damaged =
    label === 'CERTIFICATE' ? sections.findIndex((section) => !isCertificate(section)) : -1
  return damaged < 0 ? undefined : `certificate ${damaged + 1} is damaged; copy the complete file`
}

function isCertificate(section: string): boolean {
  try {
    return new X509Certificate(section).subject !== null
  } catch {
    return false
  }
}
