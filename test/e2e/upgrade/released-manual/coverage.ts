import { newestSection } from '../../../compatibility/changelog-names.ts'
import { type CodeBlock, codeBlocks, isGuide } from '../../../guards/example-rules.ts'
import type { TreeFile } from '../../../guards/tidy-rules.ts'

const LIST = 'test/e2e/upgrade/released-manual/examples.ts'

export interface Block extends CodeBlock {
  readonly page: string
}

/** Selects the blocks of a language in a page that contain the text. */
interface Selection {
  readonly page: string
  readonly language: string
  readonly text: string
}

/** An edit that the changelog demands. */
interface Step {
  /** Words in the newest section. */
  readonly changelog: string
  readonly from: string
  readonly to: string
  /** How the example fails without it. */
  readonly failure: RegExp
}

/** One block. `run` rejects if it does not work. */
export interface RunExample<Bench> extends Selection {
  run(code: string, bench: Bench): Promise<void>
  readonly step?: Step
}

/** Blocks of the reference that this test reads in the present manual. That only helps while they are unchanged. */
interface ReadExamples extends Selection {
  readonly readBy: string
}

export type Listed<Bench> = RunExample<Bench> | ReadExamples

export function blocksOf(pages: readonly TreeFile[]): Block[] {
  return pages.flatMap(({ path, text }) => codeBlocks(text).map((it) => ({ ...it, page: path })))
}

export function selects({ page, language, text }: Selection, block: Block): boolean {
  return block.page === page && block.language === language && block.code.includes(text)
}

/** `test/guards/example-rules.ts` makes sure that a test runs each block of the guides. */
export function isInGuides(code: string, present: readonly Block[]): boolean {
  return present.some((block) => isGuide(block.page) && block.code === code)
}

/** Released blocks that nothing runs, and entries of the list that do not fit the two manuals or the changelog. */
export function gapsOf(
  list: readonly Listed<never>[],
  released: readonly Block[],
  present: readonly Block[],
  changelog: string,
): string[] {
  const unlisted = released
    .filter((block) => !isInGuides(block.code, present) && !list.some((it) => selects(it, block)))
    .map(({ page, line }) => {
      return `${page}:${line} of the previous release is not in the present guides: add it to ${LIST}`
    })
  const unfit = list.flatMap((entry) => {
    const blocks = released.filter((block) => selects(entry, block))
    const problem = problemOf(entry, blocks, present, changelog)
    return problem === undefined ? [] : `${entry.page}, "${entry.text}" in ${LIST}: ${problem}`
  })
  return [...unlisted, ...unfit]
}

function problemOf(
  entry: Listed<never>,
  blocks: readonly Block[],
  present: readonly Block[],
  changelog: string,
): string | undefined {
  const [block, ...others] = blocks
  if (block === undefined) return 'the previous manual has no such block'
  if ('readBy' in entry) {
    const isKept = ({ page, code }: Block) =>
      present.some((it) => it.page === page && it.code === code)
    return blocks.every(isKept) ? undefined : `it has changed, so ${entry.readBy} does not run it`
  }
  if (others.length > 0) return 'choose a text that only one block has'
  if (isInGuides(block.code, present)) return 'remove it, because the present guides have it'
  const { step } = entry
  if (step === undefined) return undefined
  if (!block.code.includes(step.from)) return `the block does not contain "${step.from}"`
  if (newestSection(changelog).includes(step.changelog)) return undefined
  return `the newest section of CHANGELOG.md does not say "${step.changelog}"`
}
