import type { Difference } from './differences.ts'
import type { Outcome } from './outcome.ts'

const LIST = 'test/e2e/upgrade/released-tests/differences.ts'
const MESSAGE_LINES_MAX = 25

/** Says how a run differs from the list, and what to do. Empty if it does not. */
export function findMismatches(
  outcomes: readonly Outcome[],
  differences: readonly Difference[],
  passedMin: number,
): string[] {
  const listed = new Set(differences.flatMap(({ tests }) => tests))
  const failed = outcomes.filter(({ state }) => state === 'failed')
  const passed = outcomes.filter(({ state }) => state === 'passed').length
  const unlisted = failed.filter(({ name }) => !listed.has(name))
  const outdated = [...listed].filter((name) => !failed.some((one) => one.name === name))
  const tooFew = `TOO FEW: ${passed} tests have passed, and PASSED_MIN in ${LIST} is ${passedMin}. Look for files that did not run.`
  return [
    ...unlisted.map(describeFailure),
    ...outdated.map((name) => `LISTED, BUT DOES NOT FAIL: ${name}\nRemove it from ${LIST}.`),
    ...(passed < passedMin ? [tooFew] : []),
  ]
}

function describeFailure({ name, message }: Outcome): string {
  const lines = message
    .split('\n')
    .filter((line) => !/^\s*(at .*(node_modules|node:).*)?$/.test(line))
  return [
    `FAILS: ${name}`,
    ...lines.slice(0, MESSAGE_LINES_MAX).map((line) => `    ${line}`),
    `Fix the defect. If the test expects a wrong result or tests internals, add to DIFFERENCES in ${LIST}:`,
    `    { kind: 'corrected' or 'internal', reason: '…', tests: [${JSON.stringify(name)}] },`,
  ].join('\n')
}
