// What scripts find in Lua besides its own functions.
import { COMPATIBLE_VERSION } from '../protocol/version.ts'

const VERSION_NUMBER = COMPATIBLE_VERSION.split('.').reduce((sum, part) => 256 * sum + Number(part), 0)

/** Removes what Redis does not have either, and prevents global variables, because they would not exist the next time. */
export const PRELUDE = `
cjson.null = cjson.decode('null')
local format, loadstring_any, set_version, sha1hex = string.format, loadstring, set_version, sha1hex

-- Integers have 32 bits in WebAssembly, but 64 in Redis. Times in milliseconds are larger.
string.format = function(pattern, ...)
  local args, at = { ... }, 0
  pattern = string.gsub(pattern, '%%([-+ #0]*%d*)%.?(%d*)(.)', function(size, digits, kind)
    if kind == '%' then return end
    at = at + 1
    local value = kind:find('[diuxXo]') and tonumber(args[at])
    if not value or math.abs(value) < 2 ^ 31 and (value >= 0 or kind:find('[di]')) then return end
    if kind:find('[xXo]') then
      if value >= 0 and value < 2 ^ 32 then return end
      error('%' .. kind .. ' is only possible with numbers from 0 to 2^32 - 1', 4)
    end
    args[at] = value - math.fmod(value, 1)
    if digits == '' then return '%' .. size .. '.0f' end
    args[at] = (value < 0 and '-' or '') .. format('%0' .. digits .. '.0f', math.abs(args[at]))
    return '%' .. size .. 's'
  end)
  return format(pattern, unpack(args, 1, select('#', ...)))
end

local tonumber, read_wide = tonumber, wide.read
_G.tonumber = function(text, base)
  local value = tonumber(text, base)
  if value and base and tonumber(base) ~= 10 then return read_wide(text, base) end
  return value
end

-- Scripts catch the error of a command as text.
local pcall, rawget, type = pcall, rawget, type
local function with_text(is_ok, ...)
  if is_ok or type((...)) ~= 'table' or type(rawget((...), 'err')) ~= 'string' then return is_ok, ... end
  return false, rawget((...), 'err')
end
_G.pcall = function(...) return with_text(pcall(...)) end

-- Lua's own needs five times the memory of its result.
local rep, rep_long = string.rep, rep_long
string.rep = function(text, count)
  if type(text) == 'string' and type(count) == 'number' and #text * count > 65536 then return rep_long(text, count) end
  return rep(text, count)
end

-- Compiled code could do more than Lua.
loadstring = function(text, name)
  if text:byte() == 27 then return nil, 'compiled code is not allowed' end
  return loadstring_any(text, name or text)
end
load = function(read, name)
  local parts = {}
  for part in read do
    if part == '' then break end
    parts[#parts + 1] = part
  end
  return loadstring(table.concat(parts), name or '=(load)')
end

redis = {
  call = call, pcall = pcall_command, sha1hex = function(text) return sha1hex(tostring(text)) end,
  REDIS_VERSION = '${COMPATIBLE_VERSION}', REDIS_VERSION_NUM = ${VERSION_NUMBER},
  LOG_DEBUG = 0, LOG_VERBOSE = 1, LOG_NOTICE = 2, LOG_WARNING = 3,
  REPL_NONE = 0, REPL_AOF = 1, REPL_SLAVE = 2, REPL_REPLICA = 2, REPL_ALL = 3,
  setresp = function(version)
    version = tonumber(version)
    if version ~= 2 and version ~= 3 then error('RESP version must be 2 or 3.', 2) end
    set_version(version)
  end,
  log = function() end,
  set_repl = function() end,
  replicate_commands = function() return true end,
  status_reply = function(text) return { ok = text } end,
  error_reply = function(text)
    text = text:gsub('^-', '')
    return { err = text:find(' ', 1, true) and text or 'ERR ' .. text }
  end,
}
server = redis
print = redis.log
for _, name in ipairs({ 'call', 'pcall_command', 'rep_long', 'set_version', 'sha1hex', 'wide', 'debug', 'io', 'package', 'module', 'require', 'dofile',
  'loadfile', 'newproxy', 'getfenv', 'setfenv' }) do _G[name] = nil end
os = { clock = os.clock }
setmetatable(_G, {
  __index = function(_, name)
    error("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'", 2)
  end,
  __newindex = function() error('Attempt to modify a readonly table', 2) end,
})
return math.randomseed, string.dump
`
