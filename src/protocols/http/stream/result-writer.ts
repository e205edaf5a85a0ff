import type { RuleAnswer } from '../../../rules/evaluation/rule-answer.ts'
import type { Problem } from '../../server/problem.ts'
import { toAnswerBody } from '../routes/answers/answer-body.ts'
import { differOnlyInNumbers } from '../routes/answers/answers-json.ts'
import { TEMPLATES_MAX } from './protocol.ts'

type HeaderFields = Readonly<Record<string, string>>

interface Template {
  readonly answer: RuleAnswer
  readonly headers: HeaderFields
}

/** Writes the results of a stream's checks as lines: see `StreamedResult`. */
export class ResultWriter {
  /** Results in the present line. */
  count = 0
  #text = ''
  readonly #templates: Template[] = []
  /** The template that is replaced next. */
  #oldest = 0

  takeLine(): string {
    const line = `[${this.#text}]\n`
    this.#text = ''
    this.count = 0
    return line
  }

  addAnswer(id: number, answer: RuleAnswer, headers: HeaderFields): void {
    if ((answer.adapt ?? answer.used ?? answer.usage) !== undefined || 'steps' in answer) {
      this.#add(JSON.stringify([id, bodyOf(answer, headers)]))
      return
    }
    const at = this.#templates.findIndex((one) => differOnlyInNumbers(one.answer, answer))
    if (at < 0) {
      this.#templates[this.#oldest] = { answer, headers }
      this.#add(JSON.stringify([id, bodyOf(answer, headers), this.#oldest]))
      this.#oldest = (this.#oldest + 1) % TEMPLATES_MAX
      return
    }
    const { remaining, retryAfterMs, resetMs } = answer
    const fields = hasSamePolicy(headers, (this.#templates[at] as Template).headers)
      ? headers.ratelimit
      : headers
    this.#add(`[${id},${at},${remaining},${retryAfterMs},${resetMs},${JSON.stringify(fields)}]`)
  }

  addProblem(id: number, problem: Problem, headers: HeaderFields): void {
    this.#add(JSON.stringify([id, problem, headers]))
  }

  #add(result: string): void {
    this.#text += this.count === 0 ? result : `,${result}`
    this.count += 1
  }
}

/** Whether `headers` has only the two fields of the draft, and the policy of `others`. */
function hasSamePolicy(headers: HeaderFields, others: HeaderFields): boolean {
  const policy = headers['ratelimit-policy']
  if (policy === undefined || policy !== others['ratelimit-policy']) return false
  return Object.keys(headers).length === 2
}

function bodyOf(answer: RuleAnswer, headers: HeaderFields): object {
  return Object.assign(toAnswerBody(answer, 'steps' in answer), { headers })
}
