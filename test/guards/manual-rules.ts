import { posix } from 'node:path'
import type { TreeFile } from './tidy-rules.ts'

// Rules for the Markdown files of a tree. Each returns its complaints.

const INDEX = 'docs/README.md'
/** The index links to this folder instead of each of its pages. */
const DECISIONS = 'docs/internals/decisions'
const README_WORDS_MAX = 850
/** For the README and all pages of `docs/` together, without those for look-up. */
const MANUAL_WORDS_MAX = 20_000
const LOOK_UP = /^docs\/(reference|internals)\//

interface Link {
  readonly line: number
  /** As it is written. */
  readonly target: string
  /** Relative to the root of the tree. */
  readonly path: string
  readonly anchor: string | undefined
}

/** Links to files that do not exist, and to headings that their page does not have. */
export function brokenLinks(
  pages: readonly TreeFile[],
  exists: (path: string) => boolean,
): string[] {
  const anchors = new Map(pages.map(({ path, text }) => [path, anchorsOf(text)]))
  return pages.flatMap((page) =>
    linksOf(page).flatMap(({ line, target, path, anchor }) => {
      const place = `${page.path}:${line} ${target}`
      if (!exists(path)) return [`${place}: there is no ${path}`]
      const isMissing = anchor !== undefined && anchors.get(path)?.has(anchor) === false
      return isMissing ? [`${place}: ${path} has no such heading`] : []
    }),
  )
}

/** Pages of the manual to which its index does not link. */
export function unlistedPages(pages: readonly TreeFile[]): string[] {
  const links = pages.filter(({ path }) => path === INDEX).flatMap(linksOf)
  const listed = new Set([INDEX, ...links.map(({ path }) => path)])
  return pages
    .map(({ path }) => path)
    .filter((path) => path.startsWith('docs/'))
    .filter((path) => !listed.has(posix.dirname(path) === DECISIONS ? DECISIONS : path))
    .map((path) => `${path}: add it to ${INDEX}`)
}

/** The manual stays short. Words are counted as by `wc -w`, so code counts too. */
export function exceededBudgets(pages: readonly TreeFile[]): string[] {
  const readme = pages.filter(({ path }) => path === 'README.md')
  const guides = pages.filter(({ path }) => path.startsWith('docs/') && !LOOK_UP.test(path))
  return [
    { name: 'README.md', words: wordsOf(readme), max: README_WORDS_MAX },
    { name: 'the manual', words: wordsOf([...readme, ...guides]), max: MANUAL_WORDS_MAX },
  ]
    .filter(({ words, max }) => words > max)
    .map(({ name, words, max }) => {
      return `${name}: ${words} words, at most ${max}: move details to docs/reference/`
    })
}

/** Names of release files and images, such as `weir-1.2.3.tgz` and `weir:1.2.3`, with another version. */
export function staleVersions(pages: readonly TreeFile[], version: string): string[] {
  return pages.flatMap(({ path, text }) =>
    Array.from(text.matchAll(/\bweir[-_:](\d+\.\d+\.\d+)/g))
      .filter(([, found]) => found !== version)
      .map(([name]) => `${path}: ${name}, but package.json has ${version}`),
  )
}

function wordsOf(pages: readonly TreeFile[]): number {
  return pages.reduce((sum, { text }) => sum + (text.match(/\S+/g)?.length ?? 0), 0)
}

/** The links of a page into the tree: inline links, images, and definitions of references. */
function linksOf(page: TreeFile): Link[] {
  return proseLines(page.text).flatMap((text, index) => {
    const found = text.replace(/`[^`]*`/g, '').matchAll(/\]\(([^\s)]+)|^\[[^\]]+\]: +(\S+)/g)
    return Array.from(found, ([, inline, defined]) => inline ?? defined ?? '')
      .filter((target) => !/^[a-z]+:/.test(target))
      .map((target) => {
        const [file = '', anchor] = target.split('#')
        const path = file === '' ? page.path : posix.join(posix.dirname(page.path), file)
        return { line: index + 1, target, path: path.replace(/\/$/, ''), anchor }
      })
  })
}

/** The anchors that GitHub gives the headings. A repeated heading gets `-1`, `-2` and so on. */
function anchorsOf(text: string): Set<string> {
  const anchors = new Set<string>()
  for (const line of proseLines(text)) {
    const [, heading] = /^#{1,6} +(.*)/.exec(line) ?? []
    if (heading === undefined) continue
    const name = heading
      .replace(/\]\([^)]*\)/g, '')
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, '')
      .replaceAll(' ', '-')
    let anchor = name
    for (let repeat = 1; anchors.has(anchor); repeat += 1) anchor = `${name}-${repeat}`
    anchors.add(anchor)
  }
  return anchors
}

/** The lines of a page. Those of code blocks are empty. */
function proseLines(text: string): string[] {
  return text.replace(/^ *```.*?^ *```$/gms, (block) => block.replace(/[^\n]/g, '')).split('\n')
}
