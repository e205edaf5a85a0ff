import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { buildWithWeir, WITHOUT_GO } from './go-module.ts'
import { playScenarios } from './play-scenarios.ts'
import type { Scenario } from './scenario.ts'
import { TcpRelay } from './tcp-relay.ts'

const { folder } = temporaryFolder()

const STREAM_SCENARIO: Scenario = {
  title: 'sends the checks of many goroutines on one stream',
  needs: undefined,
  async play({ player, node, key }) {
    const relay = await TcpRelay.start(node.url)
    await player.create({ urls: [relay.url] })
    const check = { op: 'check', rule: 'hundred', key } as const
    // The stream opens in the background.
    for (let call = 0; call < 50; call++) await player.check({ ...check, cost: 0 })
    relay.delayMs = 100
    const results = await player.many(300, check)
    const allowed = results.filter(({ reason }) => reason === 'under_limit')
    expect(new Set(allowed.map(({ remaining }) => remaining)).size).toBe(100)
    for (const { remaining, headers } of allowed) {
      expect(headers?.ratelimit).toContain(`"hundred";r=${remaining};`)
    }
    expect(results.filter(({ headers }) => headers?.['retry-after'])).toHaveLength(200)
    expect(await player.check({ rule: 'none', key })).toMatchObject({ failure: 'unknown_rule' })
    expect(relay.peak).toBe(2)
  },
}

playScenarios('Go', {
  skip: WITHOUT_GO,
  own: [STREAM_SCENARIO],
  async command() {
    copyFileSync(join(import.meta.dirname, 'go-player/main.go'), join(folder, 'main.go'))
    await buildWithWeir(folder)
    return [join(folder, 'program')]
  },
})
