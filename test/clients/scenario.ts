import { onTestFinished } from 'vitest'
import { fetchJson } from '../support/http/json-requests.ts'
import type { RealNode } from '../support/processes/real-node.ts'
import type { Player, Result } from './player.ts'
import type { ScenarioNodes } from './scenario-nodes.ts'

/**
 * What some clients lack. `own connections`: the client opens them itself, and not its platform.
 * `timeouts`: a caller can give up a call before its deadline.
 */
export type Ability = 'unix' | 'tls' | 'own connections' | 'timeouts'

interface Stage {
  readonly player: Player
  readonly nodes: ScenarioNodes
  /** The healthy node. */
  readonly node: RealNode
  /** No other scenario uses it. */
  readonly key: string
}

export interface Scenario {
  readonly title: string
  readonly needs: Ability | undefined
  play(stage: Stage): Promise<void>
}

export const SCENARIOS: Scenario[] = []

export function scenario(title: string, play: Scenario['play'], needs?: Scenario['needs']): void {
  SCENARIOS.push({ title, play, needs })
}

/** What the node itself says about a key of the rule `hundred`. */
export async function remainingAt({ url }: RealNode, key: string): Promise<number | undefined> {
  const answer: Result = await fetchJson(`${url}/v1/check`, { rule: 'hundred', key, cost: 0 })
  return answer.remaining
}

export function hang({ process }: RealNode): void {
  process.kill('SIGSTOP')
  onTestFinished(() => void process.kill('SIGCONT'))
}

export function failedOpen(failure: string) {
  return { allowed: true, reason: 'fallback_open', retryAfterMs: 0, failure }
}
