import { afterEach, beforeEach } from 'vitest'

/** Collects the warnings of Weir during each test of a file. */
export function collectWarnings(): { read(): Promise<string[]> } {
  let texts: string[] = []
  const collect = ({ name, message }: Error) => {
    if (name === 'WeirWarning') texts.push(message)
  }
  beforeEach(() => {
    texts = []
    process.on('warning', collect)
  })
  afterEach(() => {
    process.off('warning', collect)
  })
  return {
    /** Warnings are emitted in the next turn. */
    async read() {
      await new Promise((resolve) => setImmediate(resolve))
      return texts.splice(0)
    },
  }
}
