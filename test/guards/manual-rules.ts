import { posix } from 'node:path'
import type { TreeFile } from './tidy-rules.ts'

// Rules for the Markdown files of a tree. Each returns its complaints.

const INDEX = 'docs/README.md'
const UPGRADES = 'docs/operation/upgrade.md'
/** These pages are for contributors, and not in the package. */
const INTERNALS = 'docs/internals'
const README_WORDS_MAX = 950
/** It includes the README and the reference. */
const MANUAL_WORDS_MAX = 40_000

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
    .filter((path) => path.startsWith('docs/') && isOfManual({ path }) && !listed.has(path))
    .map((path) => `${path}: add it to ${INDEX}`)
}

/** The manual stays short. Words are counted as by `wc -w`, so code counts too. */
export function exceededBudgets(pages: readonly TreeFile[]): string[] {
  const readme = pages.filter(({ path }) => path === 'README.md')
  return [
    { name: 'README.md', words: wordsOf(readme), max: README_WORDS_MAX },
    { name: 'the manual', words: wordsOf(pages.filter(isOfManual)), max: MANUAL_WORDS_MAX },
  ]
    .filter(({ words, max }) => words > max)
    .map(({ name, words, max }) => {
      return `${name}: ${words} words, at most ${max}: remove what another page, --help or OpenAPI says`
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

/** Lines of the manual that link to the internals, or name a former release outside the page on upgrades. */
export function misplacedSubjects(pages: readonly TreeFile[], former: readonly string[]): string[] {
  return pages.filter(isOfManual).flatMap((page) => {
    const links = linksOf(page)
      .filter(({ path }) => path.startsWith(INTERNALS))
      .map(({ line, path }) => `${page.path}:${line}: the package lacks ${path}`)
    const releases = page.text.split('\n').flatMap((text, index) => {
      const release = text.match(/\d+(?:\.\d+)+/g)?.find((number) => former.includes(number))
      if (release === undefined || page.path === UPGRADES) return []
      return `${page.path}:${index + 1}: move what concerns ${release} to ${UPGRADES}`
    })
    return [...links, ...releases]
  })
}

function isOfManual({ path }: Pick<TreeFile, 'path'>): boolean {
  return path === 'README.md' || (path.startsWith('docs/') && !path.startsWith(INTERNALS))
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
