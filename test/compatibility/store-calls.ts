import { RateLimiterWeir, type TestNode } from './frozen.ts'

// Processes of two releases share the keys of a store while an application is deployed.

interface Body {
  readonly key?: string
  readonly cost?: number
  readonly all?: readonly Body[]
}

/** A request of a store: its path under `/v1/`, and its body. */
export type StoreCall = readonly [path: string, body: Body]

const STORE_OPTIONS = { points: 5, duration: 3_600, blockDuration: 1_800, keyPrefix: 'app' }

/** Each has a key of its own, with its name. */
const STORIES = {
  counted: (store, key) => store.consume(key, 2),
  blocked: (store, key) => store.block(key, STORE_OPTIONS.blockDuration),
  custom: (store, key) => store.consume(key, 3, { customDuration: 7_200 }),
  async deleted(store, key) {
    await store.block(key, STORE_OPTIONS.blockDuration)
    await store.delete(key)
  },
} satisfies Record<string, (store: RateLimiterWeir, key: string) => Promise<unknown>>

export type StoreCalls = Readonly<Record<keyof typeof STORIES, readonly StoreCall[]>>

export async function recordStoreCalls(node: TestNode): Promise<StoreCalls> {
  const recorded: [string, StoreCall[]][] = []
  for (const [key, play] of Object.entries(STORIES)) {
    const calls: StoreCall[] = []
    await play(storeAt(node, calls), key)
    recorded.push([key, calls])
  }
  return Object.fromEntries(recorded) as unknown as StoreCalls
}

/** A store for rate-limiter-flexible. It adds its requests to `calls`. */
export function storeAt(node: TestNode, calls: StoreCall[] = []): RateLimiterWeir {
  const method = (path: string) => (body: object) => {
    calls.push([path, body])
    return sendCall(node, [path, body])
  }
  const client = { check: method('check'), refund: method('refund'), penalty: method('penalty') }
  return new RateLimiterWeir({ ...STORE_OPTIONS, client })
}

export async function sendCall({ app }: TestNode, [path, payload]: StoreCall) {
  const response = await app.inject({ method: 'POST', url: `/v1/${path}`, payload })
  if (response.statusCode !== 200) throw new Error(`/v1/${path} answers ${response.body}`)
  return response.json()
}
