/** Compiles only if rules in a program are typed. Each comment expects an error in the next line. */
export const TYPED_RULES = `
import { type Client, createNode, type NodeOptions, type RuleOptions, type Rules, type WeirNode } from 'weir'

type Same<A, B> = [A, B] extends [B, A] ? true : false
type NamesOf<Node> = Node extends { inspect(rule: infer Name, key: string): unknown } ? Name : never
declare function hasNames<Name>(): <Node>(node: Node, ...same: Same<NamesOf<Node>, Name> extends true ? [] : [never]) => void
declare const text: string

export async function typedRules(): Promise<void> {
  const node = await createNode({
    rules: [
      { name: 'api', limits: [{ rate: '100/m' }], overshoot: '25%' },
      { name: 'jobs', limits: [{ algorithm: 'concurrency', count: 1, expires: '1m' }], mode: 'shadow' },
    ],
  })
  hasNames<'api' | 'jobs'>()(node)
  const general: [WeirNode, Client, Client<'api'>] = [node, node, node]
  await general[0].check({ rule: text, key: 1 })
  await node.check({ all: [{ rule: 'api', key: 1 }, { rule: 'jobs', key: 'a' }] })
  await node.settle({ reservation: text, costs: { api: 1 } })
  const wrong = { rule: 'apj', key: 1 } as const
  // @ts-expect-error
  await node.check({ rule: 'apj', key: 1 })
  // @ts-expect-error
  await node.check({ all: [wrong] })
  // @ts-expect-error
  await node.slot({ ...wrong, maxWaitMs: 1 })
  // @ts-expect-error
  await node.checkAll([wrong])
  // @ts-expect-error
  await node.checkKeys({ rule: 'apj', keys: [1] })
  // @ts-expect-error
  await node.reserve(wrong)
  // @ts-expect-error
  await node.settle({ reservation: text, costs: { apj: 1 } })
  // @ts-expect-error
  await node.usage({ rule: 'apj', keys: [1] })
  // @ts-expect-error
  await node.refund(wrong)
  // @ts-expect-error
  await node.penalty(wrong)
  // @ts-expect-error
  await node.reset(wrong)
  // @ts-expect-error
  await node.report({ rule: 'apj', requests: [] })
  // @ts-expect-error
  await node.check({ rule: 'api', key: 1, descriptor: () => 'pro' })
  // @ts-expect-error
  await node.reload([{ name: 'a', limits: 'unlimted' }])

  // @ts-expect-error
  await createNode({ rules: [{ name: 'a', limits: [{ rate: '1/s' }], overshot: '25%' }] })
  // @ts-expect-error
  await createNode({ rules: [{ name: 'a', limits: [{ rate: '1/s', brust: 1 }] }] })
  // @ts-expect-error
  await createNode({ rules: [{ name: 'a', limits: [{ rate: '1/s', algorithm: 'sliding' }] }] })
  // @ts-expect-error
  await createNode({ rules: [{ name: text, limits: 'unlimited', mode: 'shadw' }] })
  // @ts-expect-error
  await createNode({ rules: { rules: [{ name: 'a' }], tiers: { pro: { limit: [] } } } })
  // @ts-expect-error
  await createNode({ rules: { rules: [{ name: 'a' }], overrides: [{ rule: 'b', key: 'k', limits: [] }] } })
  // @ts-expect-error
  await createNode({ rules: 'rules.yaml', clustre: {} })
  // @ts-expect-error
  void ([{ name: 'a', mode: 'shadw' }] satisfies RuleOptions[])

  const limits = [{ rate: '1/s', algorithm: 'sliding-window' }, { rate: '9/d' }]
  const list = [{ name: 'a', limits, mode: 'shadow' }, { name: 'b', limits: 'unlimited' }]
  const overrides = [{ rule: 'a', key: 'k', limits }]
  const file = { version: 1, rules: list, overrides }
  const checked = [{ name: 'a', limits: [{ rate: '1/s' }], mode: 'off' }] as const satisfies RuleOptions[]
  const checkedFile = { rules: checked, overrides: [{ rule: 'a', key: 'k', limits: 'unlimited' }] } as const satisfies Rules
  hasNames<string>()(await createNode({ rules: list }))
  hasNames<string>()(await createNode({ rules: file }))
  hasNames<string>()(await createNode({ rules: 'rules.yaml' }))
  hasNames<string>()(await createNode({ rules: JSON.parse(text) }))
  hasNames<string>()(await createNode({ rules: [], rlsConfig: text }))
  hasNames<string>()(await createNode({ rules: [...list, { name: 'c', limits }] }))
  hasNames<'a'>()(await createNode({ rules: [{ name: 'a', limits }] }))
  hasNames<'a'>()(await createNode({ rules: { rules: [{ name: 'a', limits }], overrides } }))
  hasNames<'a'>()(await createNode({ rules: checked }))
  hasNames<'a'>()(await createNode({ rules: checkedFile }))
  const declared: RuleOptions[] = [{ name: 'a', limits: 'unlimited' }]
  const options: NodeOptions[] = [{ rules: declared }, { rules: list }, { rules: checkedFile }]
  for (const one of options) hasNames<string>()(await createNode(one))
  await node.reload(list)
}
`
