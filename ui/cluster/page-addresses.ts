import type { OverviewMember } from '../../src/insight/overview/cluster-overview.ts'

const ADDRESSES_ITEM = 'weir-pages'

type TabStorage = Pick<Storage, 'getItem' | 'setItem'>

/**
 * Where the other nodes have their pages. A node behind a split sends no report, so the tab keeps the
 * address from its last one.
 */
export class PageAddresses {
  readonly #storage: TabStorage
  readonly #ownHost: string
  /** Admin addresses, by the id of the member. */
  #admins: ReadonlyMap<string, string | null>

  constructor(storage: TabStorage, ownHost: string) {
    this.#storage = storage
    this.#ownHost = ownHost
    this.#admins = new Map(JSON.parse(storage.getItem(ADDRESSES_ITEM) ?? '[]'))
  }

  /** `demoPages`: by name. They replace the nodes' own pages, which have no controls. */
  update(members: readonly OverviewMember[], demoPages: ReadonlyMap<string, string>): void {
    const admins = members
      .filter(({ self }) => !self)
      .map(({ id, name, report }) => {
        return [id, demoPages.get(name) ?? report?.admin ?? this.#admins.get(id) ?? null] as const
      })
    this.#admins = new Map(admins)
    this.#storage.setItem(ADDRESSES_ITEM, JSON.stringify(admins))
  }

  /** Undefined if it is unknown, or if this browser probably cannot reach it. */
  of(id: string): string | undefined {
    return pageAddress(this.#admins.get(id) ?? null, this.#ownHost)
  }
}

/** A loopback address is that of another machine, unless this page has one itself. */
export function pageAddress(admin: string | null, own: string): string | undefined {
  if (admin === null || !URL.canParse(admin)) return undefined
  const { protocol, hostname, href } = new URL(admin)
  const isWeb = protocol === 'http:' || protocol === 'https:'
  const isEveryAddress = hostname === '0.0.0.0' || hostname === '[::]'
  if (!isWeb || isEveryAddress || (isLoopback(hostname) && !isLoopback(own))) return undefined
  return href
}

function isLoopback(hostname: string): boolean {
  return hostname === 'localhost' || hostname === '[::1]' || hostname.startsWith('127.')
}
