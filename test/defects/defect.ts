import { readFileSync } from 'node:fs'
import { join } from 'node:path'

/** A realistic mistake in the protocol, and the edits that make it. */
export interface Defect {
  /** Unique. `--only` selects defects by name. */
  readonly name: string
  /** What goes wrong, in a few words. */
  readonly breaks: string
  readonly edits: readonly Edit[]
  /** Scenarios or saved regressions that should detect it, the most likely one first. */
  readonly scenarios: readonly string[]
  /** The invariant whose checker has to detect it. Default: any. */
  readonly invariant?: number
}

export interface Edit {
  /** Relative to the root of the repository. */
  readonly file: string
  /** The file must contain this text exactly once. */
  readonly find: string
  readonly replace: string
}

/**
 * Applies an edit to a text.
 *
 * @throws Error if the text to replace is missing or occurs more than once. Then the code has
 *   changed, and the defect needs a new edit.
 */
export function edited(text: string, { file, find, replace }: Edit): string {
  const times = text.split(find).length - 1
  if (times !== 1) {
    throw new Error(
      `the defect no longer applies: ${file} contains ${times} times instead of once the text\n${find}`,
    )
  }
  // A function, because `$` has a special meaning in a replacement string.
  return text.replace(find, () => replace)
}

/** The changed files of a defect, by path, with the defect applied. */
export function planted({ edits }: Defect, root: string): Map<string, string> {
  const texts = new Map<string, string>()
  for (const edit of edits) {
    const text = texts.get(edit.file) ?? readFileSync(join(root, edit.file), 'utf8')
    texts.set(edit.file, edited(text, edit))
  }
  return texts
}
