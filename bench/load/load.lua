-- The wrk script for all loads and peers. Its arguments follow "--":
--   dialect   path of the Lua file that builds the peer's requests: set(key, value), get(key)
--   prefix    the first 9 bytes of every key
--   sets      percentage of requests that are sets; the rest are gets
--   value     length of a value in bytes, at least 12
--   keys      number of keys, or 0 for unlimited new keys
--   order     "random", "sequential" (wraps around) or "once" (sets each key once, then only gets
--             the first key)
--   from      number of the first key
--   stale     "yes" for gets from the peer's local state
--   lead      seconds after which a second request count starts
--   token     a Balsa token, if requests need one
-- Requests are concatenated from precomputed strings, because the load generator shares the
-- machine with the peers. Run it with one thread (`wrk -t1`).

-- A key is the prefix plus three groups of three digits. Three bytes are one base64 unit, so groups
-- can be encoded in advance for etcd's gateway. Each dialect defines its encoding in `spell`.
local worker

function setup(thread) worker = thread end

local sets, keys, is_random, is_once, group, prefix, filler, ending

-- Random letters, so that compression gives no peer an advantage.
local function noise(length)
  local letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
  local taken = {}
  for at = 1, length do
    local index = math.random(#letters)
    taken[at] = letters:sub(index, index)
  end
  return table.concat(taken)
end

local ffi = require("ffi")
ffi.cdef([[
  typedef struct { long seconds; long nanoseconds; } moment;
  int clock_gettime(int clock, moment *now);
]])
local CLOCK_MONOTONIC, moment = 1, ffi.new("moment")

local function now()
  ffi.C.clock_gettime(CLOCK_MONOTONIC, moment)
  return tonumber(moment.seconds) + tonumber(moment.nanoseconds) / 1e9
end

local lead_ends_at

-- Each response triggers one request, so counting requests also counts responses.
local function count_after_lead()
  if counted_from then
    counted = counted + 1
  elseif now() >= lead_ends_at then
    counted_from, counted = now(), 0
  end
end

function init(args)
  local options = {}
  for _, argument in ipairs(args) do
    local name, value = argument:match("^(%w+)=(.*)$")
    if name then options[name] = value end
  end
  math.randomseed(os.time())
  dofile(options.dialect)
  is_stale = options.stale == "yes"
  token = options.token
  lead_ends_at = options.lead and now() + tonumber(options.lead)
  sets = tonumber(options.sets)
  keys = tonumber(options.keys)
  is_random = options.order == "random"
  is_once = options.order == "once"
  -- Global, so that `done` can read it from its separate Lua state. Start one lower: wrk builds a
  -- first request that it never sends.
  next_key = tonumber(options.from) - 1
  prefix = spell(options.prefix)
  group = {}
  for number = 0, 999 do group[number] = spell(string.format("%03d", number)) end
  local length = tonumber(options.value) - 9
  local rest = length % 3
  filler = spell(noise(length - rest))
  ending = spell(noise(rest))
  prepare(spelled_length(length - rest) + spelled_length(9) + spelled_length(rest))
end

local floor, random = math.floor, math.random

local function digits_of(number)
  return group[floor(number / 1000000) % 1000]
    .. group[floor(number / 1000) % 1000] .. group[number % 1000]
end

function request()
  if lead_ends_at then count_after_lead() end
  local number
  if is_random then
    number = random(0, keys - 1)
  else
    number = next_key
    next_key = number + 1
    if is_once and number >= keys then return get(prefix .. digits_of(0)) end
  end
  local digits = digits_of(number)
  if sets == 100 or random(100) <= sets then
    return set(prefix .. digits, filler .. digits .. ending)
  end
  return get(prefix .. digits)
end

function done(summary, latency)
  local errors = summary.errors
  local from = worker:get("counted_from")
  local after_lead = from and
    string.format(',"steadyPerSecond":%.3f', worker:get("counted") / (now() - from)) or ""
  -- Times are in microseconds.
  io.write(string.format(
    '\nresult {"seconds":%.6f,"requests":%d,"refused":%d,"broken":%d,' ..
      '"p50Ms":%.3f,"p99Ms":%.3f,"p999Ms":%.3f,"nextKey":%d%s}\n',
    summary.duration / 1e6, summary.requests, errors.status,
    errors.connect + errors.read + errors.write + errors.timeout,
    latency:percentile(50) / 1e3, latency:percentile(99) / 1e3, latency:percentile(99.9) / 1e3,
    worker:get("next_key"), after_lead
  ))
end
