import type { Cell, Fact, Figure, Finding, Report, Table } from '../charts/report.ts'
import { COLOURS, DARK_COLOURS, FONT, SERIES_COLOURS, textWidth } from '../charts/theme.ts'

/** The SVG texts of a figure, without its title. */
export interface Drawing {
  readonly wide: string
  /** Replaces the wide one on a phone. Without it, the reader scrolls sideways. */
  readonly narrow: string | undefined
}

interface PageParts {
  /** Style rules with embedded fonts. */
  readonly fonts: string
  /** A note for the reader about the files next to the page. */
  readonly hint: string | undefined
}

/**
 * Renders the report as one HTML page without scripts, network access or other files.
 *
 * @param drawings In the order of the figures.
 */
export function renderPage(
  report: Report,
  drawings: readonly Drawing[],
  { fonts, hint }: PageParts,
): string {
  const { title, lead, findings = [], facts, command, figures, tables, method = [] } = report
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'; font-src data:">
<title>${escapeHtml(title)}</title>
<style>
${fonts}
${pageStyle()}
</style>
</head>
<body>
<main>
<h1>${escapeHtml(title)}</h1>
<p class="lead">${escapeHtml(lead)}</p>
${findings.map(findingParagraph).join('\n')}
${factList(facts)}
${figures.map((figure, index) => figureSection(figure, drawings[index] as Drawing)).join('\n')}
${tables.map(tableSection).join('\n')}
<section>
<h2>Method</h2>
${method.map((text) => `<p class="caption">${escapeHtml(text)}</p>`).join('\n')}
<div class="command">Repeat this run:<pre><code>${escapeHtml(command)}</code></pre></div>
</section>
<footer>Made by Weir's simulator. Equal seeds and options give equal runs.${hint === undefined ? '' : `<br>${escapeHtml(hint)}`}</footer>
</main>
</body>
</html>
`
}

function findingParagraph({ subject, text, code }: Finding): string {
  const heading = subject === undefined ? '' : `<strong>${escapeHtml(subject)}</strong>`
  const line = code === undefined ? '' : `<pre><code>${escapeHtml(code)}</code></pre>`
  const kind = subject === undefined ? 'advice' : 'finding'
  return `<div class="${kind}">${heading}<p>${escapeHtml(text)}</p>${line}</div>`
}

function factList(facts: readonly Fact[]): string {
  if (facts.length === 0) return ''
  const items = facts.map(
    ({ label, value }) => `<div><dt>${escapeHtml(label)}</dt><dd>${escapeHtml(value)}</dd></div>`,
  )
  return `<dl class="facts">${items.join('')}</dl>`
}

function figureSection({ id, title, caption }: Figure, { wide, narrow }: Drawing): string {
  const name = `${id}-title`
  const variants = narrow === undefined ? { only: wide } : { wide, narrow }
  const drawn = Object.entries(variants).map(([variant, svg]) =>
    withUniqueIds(svg, `${id}-${variant}`)
      .replace('<svg ', `<svg role="img" aria-labelledby="${name}" `)
      .replace('class="marks"', `class="${variant}"`),
  )
  return `<section>
<h2 id="${name}">${escapeHtml(title)}</h2>
<p class="caption">${escapeHtml(caption)}</p>
<div class="drawing scroll">${drawn.join('')}</div>
</section>`
}

/**
 * Adds the figure's id to the ids in a drawing, such as those of clipping paths, because ids must
 * be unique in the page.
 */
function withUniqueIds(svg: string, id: string): string {
  return svg
    .replace(/\bid="([^"]+)"/g, `id="${id}-$1"`)
    .replace(/url\(#([^)]+)\)/g, `url(#${id}-$1)`)
    .replace(/href="#([^"]+)"/g, `href="#${id}-$1"`)
}

/** Numbers are on the right, also percentages and ranges. */
const NUMBER = /^[\d.,]+(%| to [\d.,]+)?$/

/** The width of the page's text on a phone of 390 pixels. */
const PHONE_PX = 358
const PHONE_CELL = { fontPx: 13, paddingPx: 5 }

/** Whether a table fits a phone if its cells are broken at every space. */
function fitsPhone({ columns, rows }: Table): boolean {
  const widths = columns.map(({ label }, index) => {
    const texts = [label, ...rows.map((row) => cellText(row[index] ?? ''))]
    const words = texts.flatMap((text) => text.split(' '))
    return words.reduce((widest, word) => Math.max(widest, textWidth(word, PHONE_CELL.fontPx)), 0)
  })
  const gapsPx = 2 * PHONE_CELL.paddingPx * (columns.length - 1)
  return widths.reduce((sum, width) => sum + width, gapsPx) <= PHONE_PX
}

/** On a phone, a table that is too wide is stacked: each row becomes a list of labels and cells. */
function tableSection(table: Table): string {
  const { title, caption, columns, rows } = table
  const isStacked = !fitsPhone(table)
  const labels = columns.map(({ label }) => (isStacked ? ` data-label="${escapeHtml(label)}"` : ''))
  const sides = columns.map((_, index) => (NUMBER.test(`${rows[0]?.[index]}`) ? 'right' : 'left'))
  const heads = columns.map(
    ({ label }, index) => `<th scope="col" class="${sides[index]}">${escapeHtml(label)}</th>`,
  )
  const body = rows.map((row) => {
    const cells = row.map(
      (cell, index) =>
        `<td class="${sides[index]}"${labels[index]}>${escapeHtml(cellText(cell))}</td>`,
    )
    return `<tr>${cells.join('')}</tr>`
  })
  return `<section>
<h2>${escapeHtml(title)}</h2>
${caption === undefined ? '' : `<p class="caption">${escapeHtml(caption)}</p>`}
<div class="scroll"><table${isStacked ? ' class="stacked"' : ''}>
<thead><tr>${heads.join('')}</tr></thead>
<tbody>
${body.join('\n')}
</tbody>
</table></div>
</section>`
}

function cellText(cell: Cell): string {
  if (typeof cell === 'string') return cell
  return cell.toLocaleString('en-US', { maximumFractionDigits: 6 })
}

const ENTITIES: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
  "'": '&#39;',
}

/** Escapes text for HTML, both between tags and in quoted attributes. */
function escapeHtml(text: string): string {
  return text.replace(/[&<>"']/g, (character) => ENTITIES[character] ?? character)
}

/**
 * The style rules of the page. It follows the system's light or dark mode, and is always light when
 * printed.
 */
function pageStyle(): string {
  return `${LAYOUT}\n@media screen and (prefers-color-scheme: dark){${dark()}}\n${PRINT}`
}

const LAYOUT = `
:root{color-scheme:light dark;--paper:${COLOURS.paper};--text:${COLOURS.text};--quiet:${COLOURS.quiet};--line:#dfe4e9;--soft:#f4f6f8;--accent:${SERIES_COLOURS[0]}}
*{box-sizing:border-box}
body{margin:0;background:var(--paper);color:var(--text);font:16px/1.6 ${FONT};-webkit-text-size-adjust:100%}
main{overflow-wrap:break-word;max-width:960px;margin:0 auto;padding:56px 24px 72px}
h1{font-size:32px;line-height:1.2;letter-spacing:-.02em;margin:0 0 16px;text-wrap:balance}
h2{font-size:20px;line-height:1.3;letter-spacing:-.01em;margin:0 0 4px}
.lead{font-size:18px;max-width:44em;margin:0 0 28px;text-wrap:pretty}
.finding{display:grid;grid-template-columns:8em 1fr;gap:0 12px;padding:10px 0;border-top:1px solid var(--line)}
.finding p,.advice p{margin:0}
.advice{padding:6px 0 6px 16px;border-left:3px solid var(--accent)}
.finding+.advice{margin-top:16px}
.facts{display:grid;grid-template-columns:repeat(auto-fit,minmax(150px,1fr));gap:12px;margin:24px 0}
.facts div{background:var(--soft);border-radius:10px;padding:14px 16px;display:flex;flex-direction:column-reverse;justify-content:flex-end}
dt{color:var(--quiet);font-size:13px;line-height:1.35}
dd{margin:0;font-size:24px;line-height:1.25;font-weight:700;letter-spacing:-.01em;overflow-wrap:anywhere}
.command{margin:0 0 8px;color:var(--quiet);font-size:14px}
pre{margin:6px 0 0;padding:12px 16px;background:var(--soft);border-radius:10px;color:var(--text);white-space:pre-wrap;font:14px/1.5 ui-monospace,SFMono-Regular,Menlo,Consolas,monospace}
section{margin-top:52px}
figure{margin:0}
.caption{margin:0 0 12px;color:var(--quiet);max-width:52em;text-wrap:pretty}
.scroll{overflow-x:auto}
.drawing svg{display:block;max-width:100%;min-width:min(100%,600px);height:auto}
.drawing svg.narrow{display:none}
table{border-collapse:collapse;width:100%;font-size:14.5px;line-height:1.4}
th,td{padding:8px 14px;border-bottom:1px solid var(--line);vertical-align:baseline}
th:first-child,td:first-child{padding-left:0}
th:last-child,td:last-child{padding-right:0}
th{color:var(--quiet);font-weight:400;font-size:13px;border-bottom-color:var(--quiet);vertical-align:bottom}
td{font-variant-numeric:tabular-nums}
.left{text-align:left}
.right{text-align:right}
footer{margin-top:56px;padding-top:16px;border-top:1px solid var(--line);color:var(--quiet);font-size:14px}
@media screen and (max-width:640px){main{padding:32px 16px 48px}h1{font-size:26px}.lead{font-size:17px}.finding{display:block}table{font-size:${PHONE_CELL.fontPx}px}th,td{padding:8px ${PHONE_CELL.paddingPx}px}.drawing svg{max-width:none;width:640px}.drawing svg.wide{display:none}.drawing svg.narrow{display:block;min-width:0;width:100%;max-width:440px}}
@media screen and (max-width:640px){.stacked thead{display:none}.stacked tr{display:block;padding:8px 0;border-top:1px solid var(--line)}.stacked td{display:flex;justify-content:space-between;gap:16px;padding:1px 0;border:0;text-align:right}.stacked td:first-child{font-weight:700}.stacked td::before{content:attr(data-label);color:var(--quiet);font-weight:400;text-align:left}}
`

const PRINT = `
@media print{
@page{margin:16mm}
body{font-size:11pt}
main{max-width:none;padding:0}
section,.facts,pre{break-inside:avoid}
.facts div,pre{border:1px solid var(--line)}
section{margin-top:9mm}
h2{break-after:avoid}
thead{display:table-header-group}
}
`

/** Drawings have the light colours as attributes, which style rules override. */
function dark(): string {
  const page = `:root{--paper:${DARK_COLOURS[COLOURS.paper]};--text:${DARK_COLOURS[COLOURS.text]};--quiet:${DARK_COLOURS[COLOURS.quiet]};--line:#26313c;--soft:#18212a;--accent:${DARK_COLOURS[SERIES_COLOURS[0]]}}`
  const drawing = Object.entries(DARK_COLOURS).map(
    ([light, tint]) =>
      `.drawing [fill="${light}"]{fill:${tint}}.drawing [stroke="${light}"]{stroke:${tint}}`,
  )
  return `\n${[page, ...drawing].join('\n')}\n`
}
