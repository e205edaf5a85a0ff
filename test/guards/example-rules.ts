import type { TreeFile } from './tidy-rules.ts'

// A test reads each code block of the guides, by `example(page, language, text)` or
// `examplesOf(page, language)`. The arguments are literals; the page can also be a constant of the file.

const GUIDE = /^(?:README\.md|docs\/(?!reference\/|internals\/).*\.md)$/
const CALL = /\b(example|examplesOf)\(\s*(?:'([^']+)'|(\w+)),\s*'(\w*)'(?:,\s*'([^']*)')?,?\s*\)/g
/** A complete program. test/applications/harness.ts runs it, and compares it with its page. */
const PROGRAM = /^\s*(?:source:|const source =) '([^']+)'/gm

export interface CodeBlock {
  readonly line: number
  readonly language: string
  readonly code: string
}

interface Reading {
  readonly test: string
  readonly page: string | undefined
  readonly language: string
  /** Undefined if the test reads all blocks of the language. */
  readonly text: string | undefined
}

export function isGuide(path: string): boolean {
  return GUIDE.test(path)
}

export function codeBlocks(page: string): CodeBlock[] {
  return Array.from(page.matchAll(/^ *```(\w*).*\n([\s\S]*?)^ *```$/gm), (found) => {
    const [, language = '', code = ''] = found
    return { line: page.slice(0, found.index).split('\n').length, language, code }
  })
}

/** Blocks that no test reads, and calls of `example` that do not find exactly one block. */
export function untestedExamples(
  pages: readonly TreeFile[],
  tests: readonly TreeFile[],
  read: (path: string) => string,
): string[] {
  const readings = tests.flatMap(readingsOf)
  const programs = tests
    .filter(({ text }) => text.includes('testApplication('))
    .flatMap(({ text }) => Array.from(text.matchAll(PROGRAM), ([, path = '']) => read(path)))
  return pages
    .filter(({ path }) => isGuide(path))
    .flatMap(({ path, text }) => {
      const blocks = codeBlocks(text)
      const own = readings.filter(({ page }) => page === path)
      const unread = blocks
        .filter((block) => !programs.includes(block.code) && !own.some((it) => finds(it, block)))
        .map(({ line }) => `${path}:${line}: read this block with example() in a test, and run it`)
      const unclear = own
        .filter(
          (it) => it.text !== undefined && blocks.filter((one) => finds(it, one)).length !== 1,
        )
        .map(
          (it) => `${it.test}: ${path} needs exactly one block of ${it.language} with "${it.text}"`,
        )
      return [...unread, ...unclear]
    })
}

function finds({ language, text = '' }: Reading, block: CodeBlock): boolean {
  return block.language === language && block.code.includes(text)
}

function readingsOf({ path, text: source }: TreeFile): Reading[] {
  return Array.from(source.matchAll(CALL), (call) => {
    const [, name, literal, constant, language = '', text = ''] = call
    const values = source.slice(0, call.index).matchAll(/\bconst (\w+) = '([^']+)'/g)
    const page = literal ?? [...values].filter(([, it]) => it === constant).at(-1)?.[2]
    return { test: path, page, language, text: name === 'example' ? text : undefined }
  })
}
