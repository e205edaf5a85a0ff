import { type Problem, renderErrors, toPrintableError } from '../../base/documents/diagnostic.ts'

/** The rules are not valid. The message lists all errors, one per line, with place and code. */
export class RulesError extends Error {
  override readonly name = 'RulesError'
  readonly problems: readonly Problem[]

  /** `source`: the file of the problems that do not name their own. */
  constructor(source: string, problems: readonly Problem[]) {
    super(
      renderErrors(problems.map((problem) => toPrintableError(problem.source ?? source, problem))),
    )
    this.problems = problems
  }
}
