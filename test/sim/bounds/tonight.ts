const DAY_MS = 86_400_000

/** Tonight's part of cases that take turns over several nights. With `SIM_ALL=true`, all of them. */
export function tonight<Case>(all: readonly Case[], nights: number): readonly Case[] {
  if (process.env.SIM_ALL === 'true') return all
  const turn = Math.floor(Date.now() / DAY_MS) % nights
  return all.filter((_, index) => index % nights === turn)
}
