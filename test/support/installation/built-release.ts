import { existsSync, readdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { repository } from '../repository-copy.ts'

// Tests of the files that `npm run release` builds are in `test/release/`. `npm run release:test` runs
// them. Each one begins with `skip(noRelease !== undefined, noRelease)`.

/** `release/`, or the folder in the variable `TEST_RELEASE`. */
export const releaseFolder = resolve(repository, process.env.TEST_RELEASE ?? 'release')

/** Why there is nothing to test; undefined if there is a release. */
export const noRelease = existsSync(join(releaseFolder, 'SHA256SUMS'))
  ? undefined
  : `${releaseFolder} has no SHA256SUMS: run \`npm run release\` first, or set TEST_RELEASE`

/** Returns the path of the only file with such a name. @throws Error if there is another number. */
export function releaseFile(name: RegExp): string {
  const found = readdirSync(releaseFolder).filter((file) => name.test(file))
  if (found.length === 1) return join(releaseFolder, found[0] as string)
  throw new Error(`${releaseFolder} has ${found.length} files like ${name}, not 1`)
}

/** A line of the table that `npm run release:test` prints. */
export interface Figures {
  /** The name of the file, or what is made from it, such as `image, amd64`. */
  readonly artefact: string
  /** As users download it. Not needed for files of the release. */
  readonly bytes?: number
  /** From the start of the first process to the first answer. */
  readonly firstAnswerMs?: number
  /** Processor time of all processes until then. */
  readonly processorMs?: number
}

declare module 'vitest' {
  interface TaskMeta {
    /** Set by a test, as in `task.meta.figures = { … }`. */
    figures?: Figures
  }
}
