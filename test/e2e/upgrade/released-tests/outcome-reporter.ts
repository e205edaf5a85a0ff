import { writeFileSync } from 'node:fs'
import type { Reporter, SerializedError, TestModule } from 'vitest/node'
import type { Outcome } from './outcome.ts'

/** Writes `outcomes.json`. Vitest's own JSON lacks the errors of hooks, and unhandled ones. */
// biome-ignore lint/style/noDefaultExport: Vitest loads a reporter by its default export.
export default class OutcomeReporter implements Reporter {
  onTestRunEnd(files: readonly TestModule[], unhandled: readonly SerializedError[]): void {
    const outcomes = [
      ...files.flatMap(outcomesOf),
      ...unhandled.map((error) => failure(`unhandled: ${error.message}`, error)),
    ]
    writeFileSync('outcomes.json', JSON.stringify(outcomes))
  }
}

function outcomesOf(file: TestModule): Outcome[] {
  const path = file.relativeModuleId
  const tests = [...file.children.allTests()].map((test): Outcome => {
    const name = `${path} > ${test.fullName}`
    const result = test.result()
    if (result.state === 'failed') return failure(name, result.errors[0])
    if (result.state === 'skipped') return { name, state: 'skipped', message: result.note ?? '' }
    return result.state === 'passed' ? { name, state: 'passed', message: '' } : failure(name)
  })
  const groups = [...file.children.allSuites()].flatMap((group) =>
    group.errors().map((error) => failure(`${path} > ${group.fullName}`, error)),
  )
  return [...file.errors().map((error) => failure(path, error)), ...groups, ...tests]
}

function failure(name: string, error?: SerializedError): Outcome {
  const message = [error?.stack ?? error?.message ?? 'It has not ended.', error?.diff ?? '']
  return { name, state: 'failed', message: message.join('\n') }
}
