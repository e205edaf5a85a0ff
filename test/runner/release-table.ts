import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { Figures } from '../support/installation/built-release.ts'

/** Compressed, in MB. */
const GOALS: readonly (readonly [name: RegExp, megabytes: number])[] = [
  [/-linux-.*\.tar\.gz$/, 45],
  // For two processors.
  [/-image\.tar$/, 2 * 70],
  [/^weir-\d.*\.tgz$/, 3.6],
]
const HEAD = ['artefact', 'MB', 'MB at most', 'ms to the first answer', 'ms of processor time']

/** The sizes of the files of a release, and the start times that its tests have measured. */
export function releaseTable(folder: string, measured: readonly Figures[]): string[] {
  const sizes = readdirSync(folder).map((name): Figures => {
    return { artefact: name, bytes: statSync(join(folder, name)).size }
  })
  const rows = sizes
    .filter(({ artefact }) => measured.every((one) => one.artefact !== artefact))
    .concat(
      measured.map((one) => ({ ...sizes.find((size) => size.artefact === one.artefact), ...one })),
    )
    .sort((one, other) => (one.artefact < other.artefact ? -1 : 1))
    .map(({ artefact, bytes, firstAnswerMs, processorMs }) => {
      const goal = GOALS.find(([name]) => name.test(artefact))?.[1]
      const size = bytes === undefined ? '' : (bytes / 1e6).toFixed(2)
      const times = [firstAnswerMs, processorMs].map((ms) => ms?.toFixed(0) ?? '')
      return [artefact, size, `${goal ?? ''}`, ...times]
    })
  return [HEAD, HEAD.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`)
}
