/**
 * A text in which each `*` stands for any text, also none. Split once, so that a match takes only
 * searches for the texts between the wildcards.
 */
export class TextPattern {
  readonly text: string
  readonly start: string
  readonly middle: readonly string[]
  /** Undefined without a wildcard. */
  readonly end: string | undefined

  constructor(text: string) {
    const [start = '', ...others] = text.split('*')
    this.text = text
    this.start = start
    this.end = others.pop()
    this.middle = others.filter((part) => part !== '')
  }

  /**
   * Whether the pattern matches the text. A `*` in the text is a character. So the pattern matches
   * another pattern exactly if it matches everything that the other one matches.
   */
  matches(text: string): boolean {
    if (this.end === undefined) return text === this.text
    const endIndex = text.length - this.end.length
    let index = this.start.length
    if (endIndex < index || !text.startsWith(this.start) || !text.endsWith(this.end)) return false
    for (const part of this.middle) {
      const found = text.indexOf(part, index)
      if (found < 0 || found + part.length > endIndex) return false
      index = found + part.length
    }
    return true
  }
}
