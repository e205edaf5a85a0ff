import { expect } from 'vitest'

// A test file that imports this module has only its main cases in its own suite. It is also a part of the
// next longer suite, which runs all of them: nightly after slow, and release after nightly.

export function runsAllCases(): boolean {
  return expect.getState().testPath?.endsWith(`.${process.env.TEST_SUITE}.test.ts`) !== true
}

/** The first `count` cases in the file's own suite, and all of them otherwise. */
export function mainCases<Case>(count: number, all: readonly Case[]): readonly Case[] {
  return runsAllCases() ? all : all.slice(0, count)
}
