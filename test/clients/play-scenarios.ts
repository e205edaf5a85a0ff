import { randomUUID } from 'node:crypto'
import { afterAll, beforeAll, describe, test } from 'vitest'
import { Player } from './player.ts'
import { type Ability, SCENARIOS, type Scenario } from './scenario.ts'
import { ScenarioNodes } from './scenario-nodes.ts'
import './scenarios.ts'
import './trouble-scenarios.ts'
import './failure-scenarios.ts'

export interface PlayedClient {
  /** Installs or builds the player, and returns the words that start it: see `Player`. */
  command(): Promise<readonly string[]>
  readonly lacks?: readonly Ability[]
  /** Scenarios for this client alone. */
  readonly own?: readonly Scenario[]
  /** The reason why this machine cannot run the client. */
  readonly skip?: string | undefined
}

/** Declares a test for each scenario. All use the same player and the same nodes. */
export function playScenarios(
  name: string,
  { command, lacks = [], own = [], skip }: PlayedClient,
): void {
  if (skip !== undefined) {
    test(`${name} plays the scenarios`, (context) => context.skip(skip))
    return
  }
  describe(name, () => {
    let nodes: ScenarioNodes
    let player: Player

    beforeAll(async () => {
      nodes = new ScenarioNodes()
      player = await Player.start(await command())
    })
    afterAll(() => Promise.all([player?.stop(), nodes.stop()]))

    for (const { title, needs, play } of [...SCENARIOS, ...own]) {
      test(title, async (context) => {
        if (lacks.some((one) => one === needs)) context.skip(`${name} lacks ${needs}`)
        await play({ player, nodes, node: await nodes.healthy(), key: randomUUID() })
      })
    }
  })
}
