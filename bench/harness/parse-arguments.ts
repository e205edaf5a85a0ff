import { parseArgs } from 'node:util'

/** What the words ask for; undefined when all is said, be it only how to ask. */
export function parseArgumentsOrPrintUsage<Wish>(
  /** @throws Error that says what is wrong. */
  wishOf: (words: readonly string[]) => Wish | 'help',
  words: readonly string[],
  usage: string,
): Wish | undefined {
  try {
    const wish = wishOf(words)
    if (wish !== 'help') return wish
    console.log(usage)
  } catch (error) {
    console.error(`${error instanceof Error ? error.message : error}\n\n${usage}`)
    process.exitCode = 2
  }
  return undefined
}

/** The flags of both commands that measure. */
export function parseBenchFlags(args: readonly string[]) {
  const { values } = parseArgs({
    args: [...args],
    options: {
      only: { type: 'string', multiple: true, default: [] },
      quick: { type: 'boolean', default: false },
      json: { type: 'boolean', default: false },
      floor: { type: 'boolean', default: false },
      write: { type: 'boolean', default: false },
      help: { type: 'boolean', short: 'h', default: false },
    },
  })
  if (values.floor && values.write) {
    throw new Error('--write is for the figures of Weir: leave out --floor or --write')
  }
  if (values.quick && values.write) {
    throw new Error('--write is for complete measurements: leave out --quick or --write')
  }
  return values
}
