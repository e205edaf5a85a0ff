import type { TestModule } from 'vitest/node'
import type { Figures } from '../support/installation/built-release.ts'

/** What the tests of one file have shown. It is plain data, so that a later run can read it. */
export interface FileResult {
  readonly path: string
  readonly seconds: number
  readonly passed: number
  readonly failed: number
  /** The name of each skipped test, with its reason. */
  readonly skipped: readonly string[]
  /** What failed outside a test, such as an import or a hook. */
  readonly errors: readonly string[]
  readonly figures: readonly Figures[]
}

export function resultOf(file: TestModule): FileResult {
  const path = file.relativeModuleId
  const tests = [...file.children.allTests()]
  const count = (state: string) => tests.filter((test) => test.result().state === state).length
  const { collectDuration, duration } = file.diagnostic()
  return {
    path,
    seconds: (collectDuration + duration) / 1_000,
    passed: count('passed'),
    failed: count('failed'),
    skipped: tests.flatMap((test) => {
      const result = test.result()
      if (result.state === 'passed' || result.state === 'failed') return []
      const note = result.state === 'skipped' ? result.note : undefined
      return `${path} > ${test.fullName}: ${note ?? 'no reason given'}`
    }),
    errors: [file, ...file.children.allSuites()]
      .flatMap((part) => part.errors())
      .map(({ message }) => `${path}: ${message}`),
    figures: tests.flatMap((test) => test.meta().figures ?? []),
  }
}
