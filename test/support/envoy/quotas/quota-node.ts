import { expect, onTestFinished } from 'vitest'
import { ALLOTMENT_MS } from '../../../../cluster/regions/resource-limits.ts'
import type { BucketAction, BucketId } from '../../../../src/protocols/envoy/quota-protocol.ts'
import { outputOf } from '../../../cli/command-output.ts'
import { startTestNode, type TestNodeSettings } from '../../in-process/test-node.ts'
import { PatientClock } from '../../patient-clock.ts'
import { QuotaClient, type ReportedUsage } from './quota-client.ts'

export const SOON = { interval: 5 }

/** A bucket id from `name=value` texts. */
export function bucketWith(...texts: readonly string[]): BucketId {
  return texts.map((text) => {
    const at = text.indexOf('=')
    return { key: text.slice(0, at), value: text.slice(at + 1) }
  })
}

/** A node in this process that issues shares at once. The caller closes `node`. */
export async function startQuotaNode(options: TestNodeSettings) {
  const clock = new PatientClock()
  const node = await startTestNode({ name: 'solo', clock, ...options })
  const any = '127.0.0.1:0'
  const [rls, url, admin] = [
    await node.listenRls(any),
    await node.listen(any),
    await node.listenAdmin(any),
  ]
  // No share grows for this time after the start.
  clock.skip(ALLOTMENT_MS)
  return {
    node,
    clock,
    admin,
    url,
    rls,
    /** Opens a stream, which ends with the test. */
    connect(): QuotaClient {
      const client = new QuotaClient(rls)
      onTestFinished(() => client.close())
      return client
    },
    /** Runs a command. Returns its exit and its lines. */
    weir(...words: readonly string[]): Promise<string[]> {
      const address = words[0] === 'explain' ? ['--url', url] : ['--admin', admin]
      return outputOf(...words, ...address)
    },
  }
}

/** Sends a report, and returns the next action. Rates are per second. */
export async function exchange(client: QuotaClient, usage: ReportedUsage, domain?: string) {
  const known = client.actions.length
  client.report([usage], domain)
  await expect.poll(() => client.actions.length, SOON).toBeGreaterThan(known)
  return limitOf(client.actions[known])
}

/** The limit of an action, with its rate per second. */
export function limitOf(action: BucketAction | undefined) {
  if (action?.type !== 'assign') return action?.type
  if (typeof action.limit === 'string') return action.limit
  const { burst, tokensPerFill, fillSeconds } = action.limit
  return { rate: tokensPerFill / fillSeconds, burst }
}
