import type { ChartSpec } from './chart-spec.ts'

/**
 * The results of a study or a run, as data: text, numbers and charts. `sim/report/write-report.ts`
 * creates files from it.
 */
export interface Report {
  readonly title: string
  /** One paragraph about the question and the result. */
  readonly lead: string
  /** The answer in sentences, before all numbers and charts. Default: none. */
  readonly findings?: readonly Finding[]
  /** Only in a forecast: the limits of the rule that the demand never reaches. */
  readonly unreachedLimits?: readonly string[]
  /** Only in the forecast of a split. */
  readonly verdict?: SplitVerdict
  /** The command that repeats the run, with its seed. */
  readonly command: string
  /** The most important numbers. */
  readonly facts: readonly Fact[]
  readonly figures: readonly Figure[]
  readonly tables: readonly Table[]
  /** Paragraphs about how the results were measured. Default: none. */
  readonly method?: readonly string[]
}

/** The percentages of the first finding about a policy, as it prints them. */
export interface SplitVerdict {
  readonly policy: string
  /** The requests above the limit, of those that one exact limiter admits. */
  readonly aboveLimitPercent: number
  /** The refused requests of a key within its limit, of all its requests. */
  readonly lostAtAllNodesPercent: number
  /** The same if the key keeps to one node of the smallest side. */
  readonly lostAtOneNodePercent: number
}

export interface Finding {
  /** What the text is about, such as a policy. */
  readonly subject?: string
  readonly text: string
  /** A line to copy into a file or a command. */
  readonly code?: string
  /** A terminal shows it at the end, below the tables and the method. */
  readonly isConclusion?: boolean
}

export interface Fact {
  readonly label: string
  readonly value: string
}

export interface Figure {
  /** Used in file names: lower-case letters, digits and dashes. Unique in a report. */
  readonly id: string
  readonly title: string
  /** Explains the figure in a sentence or two. */
  readonly caption: string
  readonly spec: ChartSpec
}

export interface Table {
  readonly title: string
  readonly caption?: string
  readonly columns: readonly { readonly label: string }[]
  /** One cell per column. Numbers are printed unchanged, with thousands separators. */
  readonly rows: readonly (readonly Cell[])[]
}

export type Cell = string | number

/** A table with a row for each item. `columns` has the cell of an item for each label. */
export function tableOf<Item>(
  text: Omit<Table, 'columns' | 'rows'>,
  items: readonly Item[],
  columns: Readonly<Record<string, (item: Item) => Cell>>,
): Table {
  return {
    ...text,
    columns: Object.keys(columns).map((label) => ({ label })),
    rows: items.map((item) => Object.values(columns).map((cell) => cell(item))),
  }
}
