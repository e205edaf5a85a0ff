import {
  type SimilarAnswer,
  type StreamedProblem,
  TEMPLATES_MAX,
  type WholeAnswer,
} from '../../../protocols/http/stream/protocol.ts'
import { isObject } from '../answer.ts'
import { type Outcome, problemOutcome } from '../http/outcome.ts'

/** Turns the results of one stream into what HTTP responses would give: see `StreamedResult`. */
export class ResultReader {
  readonly #templates: WholeAnswer[1][] = []

  /**
   * Call it for each result in their order, also if its check was cancelled.
   *
   * @throws Error if this is not the result of a node.
   */
  read(result: readonly unknown[]): Outcome {
    const [, second, third] = result
    if (typeof second === 'number') return this.#readSimilar(result as SimilarAnswer)
    if (isObject(second) && isObject(third)) {
      const [, problem, headers] = result as StreamedProblem
      return problemOutcome(problem.status, headers, problem, '/v1/check')
    }
    if (!isObject(second) || !isObject(second.headers)) throw invalidResult()
    const [, body, template = -1] = result as WholeAnswer
    // A copy, because the caller may change its answer.
    if (template >= 0 && template < TEMPLATES_MAX) {
      this.#templates[template] = { ...body, headers: { ...body.headers } }
    }
    return { body, headers: undefined }
  }

  #readSimilar([, at, remaining, retryAfterMs, resetMs, fields]: SimilarAnswer): Outcome {
    const template = this.#templates[at]
    if (template === undefined) throw invalidResult()
    // V8 copies an object fast only if the copy gets no further properties in the same expression.
    const body: Record<string, unknown> = { ...template }
    body.remaining = remaining
    body.retryAfterMs = retryAfterMs
    body.resetMs = resetMs
    body.headers =
      typeof fields === 'string'
        ? { 'ratelimit-policy': template.headers['ratelimit-policy'], ratelimit: fields }
        : fields
    return { body, headers: undefined }
  }
}

export function invalidResult(): Error {
  return new Error('a line of the stream is not a list of answers')
}
