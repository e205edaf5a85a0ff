/**
 * A token bucket in Lua, in the form that costs Redis least: one value per key, the time at which
 * the bucket will be full again in microseconds (the theoretical arrival time of GCRA), one GET and
 * one SET. Times stay below 2^53, which Lua's numbers and `%.0f` hold exactly.
 */
export const TOKEN_BUCKET = `
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
local token, burst, cost = tonumber(ARGV[1]), tonumber(ARGV[2]), tonumber(ARGV[3])
local full = tonumber(redis.call('GET', KEYS[1]) or now)
if full < now then full = now end
local after = full + cost * token
local room = now + burst * token - after
if room < 0 then
  local remaining = math.floor((room + cost * token) / token)
  return { 0, remaining, math.ceil(-room / 1000), math.ceil((full - now) / 1000) }
end
local reset = math.ceil((after - now) / 1000)
if cost > 0 then redis.call('SET', KEYS[1], string.format('%.0f', after), 'PX', reset) end
return { 1, math.floor(room / token), 0, reset }
`

/**
 * The same bucket and a quota for each month, in one hash that expires at the end of the month. A
 * check takes from both limits or from neither. Further arguments: the quota, and that end in ms.
 */
export const TOKEN_BUCKET_AND_QUOTA = `
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
local token, burst, cost = tonumber(ARGV[1]), tonumber(ARGV[2]), tonumber(ARGV[3])
local quota, monthEnd = tonumber(ARGV[4]), tonumber(ARGV[5])
local state = redis.call('HMGET', KEYS[1], 'full', 'used')
local full, used = math.max(now, tonumber(state[1] or now)), tonumber(state[2] or 0)
if used + cost > quota then
  local wait = math.ceil(monthEnd - now / 1000)
  return { 0, quota - used, wait, wait }
end
local after = full + cost * token
local room = now + burst * token - after
if room < 0 then
  local remaining = math.floor((room + cost * token) / token)
  return { 0, remaining, math.ceil(-room / 1000), math.ceil((full - now) / 1000) }
end
redis.call('HSET', KEYS[1], 'full', string.format('%.0f', after), 'used', used + cost)
if not state[1] then redis.call('PEXPIREAT', KEYS[1], ARGV[5]) end
return { 1, math.min(math.floor(room / token), quota - used - cost), 0, math.ceil((after - now) / 1000) }
`
