import { describe, expect, it } from 'vitest'
import { answersJson } from '../../../../../src/protocols/http/routes/answers/answers-json.ts'
import { AnswerBody } from '../../../../../src/protocols/http/routes/check/check-schema.ts'
import type { RuleAnswer } from '../../../../../src/rules/evaluation/rule-answer.ts'

const FIELDS = Object.keys(AnswerBody.properties) as (keyof typeof AnswerBody.properties)[]
const answerJson = (answer: object) => JSON.stringify(answer, [...FIELDS, 'percent', 'text'])
const json = { answer: answerJson, rejected: JSON.stringify }

const ANSWER: RuleAnswer = {
  type: 'answer',
  allowed: true,
  rule: 'per-user',
  limit: 100,
  remaining: 99,
  retryAfterMs: 0,
  resetMs: 10,
  reason: 'under_limit',
  decidedBy: 'owner',
  consistency: 'exact',
  overshootBound: 0,
  weight: 1,
  owner: 'n1',
  node: 'n1',
  limitIndex: 0,
}

/** A different value for each field of an answer. */
const OTHER: Record<keyof typeof AnswerBody.properties, unknown> = {
  allowed: false,
  rule: 'a "rule",\\"remaining":1,"reason":',
  limit: 7,
  remaining: 3,
  retryAfterMs: 1_200,
  resetMs: 0,
  reason: 'over_limit',
  decidedBy: 'replica',
  consistency: 'degraded',
  overshootBound: 100,
  weight: 0.5,
  owner: 'n2',
  node: 'n3',
  delayMs: 5,
  adapt: { percent: 70, text: 'why' },
  permit: true,
  blockedByPlan: true,
  used: 3,
  usage: [],
  explain: { rules: [], unmatched: [] },
}

describe('answersJson', () => {
  it.each(FIELDS)('equals the JSON of the single answers if they differ in %s', (field) => {
    const other = { ...ANSWER, [field]: OTHER[field] } as RuleAnswer
    const answers = [ANSWER, other, other, ANSWER]
    expect(answersJson(answers, json)).toBe(`[${answers.map(answerJson).join()}]`)
  })

  it('keeps each rejection in its place', () => {
    const rejection = { type: 'rejected', code: 'invalid_key', detail: 'the key is empty' } as const
    const rejectionJson = '{"error":{"code":"invalid_key","detail":"the key is empty"}}'
    const answer = answerJson(ANSWER)
    expect(answersJson([rejection, ANSWER, rejection, ANSWER], json)).toBe(
      `[${rejectionJson},${answer},${rejectionJson},${answer}]`,
    )
  })

  it('is an empty array without answers', () => {
    expect(answersJson([], json)).toBe('[]')
  })
})
