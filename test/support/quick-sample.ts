// `npm test` runs a sample of many similar cases. A test file that imports this module is also a part
// of `npm run test:nightly`, which runs all of them.

const ONE_OF = process.env.TEST_SUITE === 'quick' ? 10 : 1

/** The number of runs of a property. */
export function sampledRuns(all: number): number {
  return Math.ceil(all / ONE_OF)
}

export function sampled<Case>(all: readonly Case[]): Case[] {
  return all.filter((_, index) => index % ONE_OF === 0)
}
