// `npm run test:nightly` runs only the main cases of a test file that imports this module. The file is
// also a part of `npm run release:test`, which runs all of them.

export const runsAllCases = process.env.TEST_SUITE !== 'nightly'

/** The first `count` cases in the nightly suite, and all of them otherwise. */
export function mainCases<Case>(count: number, all: readonly Case[]): readonly Case[] {
  return runsAllCases ? all : all.slice(0, count)
}
