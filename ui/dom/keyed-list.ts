/** An item on the page, and how to show a later state of it. */
export interface ItemView<Item> {
  readonly root: Element
  update(item: Item): void
}

/**
 * Shows a list that changes every second. Elements of items that remain are kept, with their focus
 * and selection.
 */
export class KeyedList<Item> {
  readonly #parent: Element
  readonly #keyOf: (item: Item) => string
  readonly #create: (item: Item) => ItemView<Item>
  #views = new Map<string, ItemView<Item>>()

  constructor(
    parent: Element,
    keyOf: (item: Item) => string,
    create: (item: Item) => ItemView<Item>,
  ) {
    this.#parent = parent
    this.#keyOf = keyOf
    this.#create = create
  }

  show(items: readonly Item[]): void {
    const views = new Map<string, ItemView<Item>>()
    for (const item of items) {
      const key = this.#keyOf(item)
      if (views.has(key)) continue
      const view = this.#views.get(key) ?? this.#create(item)
      views.set(key, view)
      view.update(item)
      const present = this.#parent.children[views.size - 1]
      if (present !== view.root) this.#parent.insertBefore(view.root, present ?? null)
    }
    for (const [key, { root }] of this.#views) if (!views.has(key)) root.remove()
    this.#views = views
  }
}
