// What scripts find in Lua besides its own functions.

/** The library `cjson`, as far as most use it: `encode`, `decode` and `null`. Like any part of a script, it counts toward the limits. */
const JSON_LIBRARY = String.raw`
local byte, char, find, format, gsub, match, sub =
  string.byte, string.char, string.find, string.format, string.gsub, string.match, string.sub
local floor, insert = math.floor, table.insert
local LEVELS_MAX, null = 1000, newproxy()

local escapes = {
  ['"'] = '\\"', ['\\'] = '\\\\', ['/'] = '\\/',
  ['\b'] = '\\b', ['\f'] = '\\f', ['\n'] = '\\n', ['\r'] = '\\r', ['\t'] = '\\t',
}
local unescaped = {}
for symbol, escape in pairs(escapes) do unescaped[sub(escape, 2)] = symbol end

local function quoted(text)
  return '"' .. gsub(text, '[%c"\\/]', function(symbol)
    return escapes[symbol] or format('\\u%04x', byte(symbol))
  end) .. '"'
end

-- 0 if the table is an object.
local function list_size(value)
  local max, count = 0, 0
  for key in pairs(value) do
    if type(key) ~= 'number' or key < 1 or key % 1 ~= 0 then return 0 end
    max, count = math.max(max, key), count + 1
  end
  if max > 10 and max > 2 * count then error('Cannot serialise table: excessively sparse array', 0) end
  return max
end

local function write(parts, value, level)
  local kind = type(value)
  if value == nil or value == null then insert(parts, 'null')
  elseif kind == 'string' then insert(parts, quoted(value))
  elseif kind == 'boolean' then insert(parts, tostring(value))
  elseif kind == 'number' then
    if value - value ~= 0 then error('Cannot serialise number: must not be NaN or Inf', 0) end
    insert(parts, format('%.14g', value))
  elseif kind ~= 'table' then error('Cannot serialise ' .. kind .. ': type not supported', 0)
  elseif level > LEVELS_MAX then error('Cannot serialise, excessive nesting (' .. level .. ')', 0)
  else
    local size = list_size(value)
    local separator = size > 0 and '[' or '{'
    for at = 1, size do
      insert(parts, separator)
      write(parts, rawget(value, at), level + 1)
      separator = ','
    end
    if size == 0 then
      for key, one in pairs(value) do
        if type(key) ~= 'string' and type(key) ~= 'number' then
          error('Cannot serialise table: table key must be a number or string', 0)
        end
        insert(parts, separator .. quoted(key) .. ':')
        write(parts, one, level + 1)
        separator = ','
      end
      if separator == '{' then insert(parts, separator) end
    end
    insert(parts, size > 0 and ']' or '}')
  end
end

local function utf8(code)
  if code < 0x80 then return char(code) end
  local last = char(0x80 + code % 64)
  if code < 0x800 then return char(0xc0 + floor(code / 64)) .. last end
  last = char(0x80 + floor(code / 64) % 64) .. last
  if code < 0x10000 then return char(0xe0 + floor(code / 4096)) .. last end
  return char(0xf0 + floor(code / 262144), 0x80 + floor(code / 4096) % 64) .. last
end

local function decode(text)
  if type(text) ~= 'string' and type(text) ~= 'number' then
    error("bad argument #1 to 'decode' (string expected, got " .. type(text) .. ')', 2)
  end
  text = tostring(text)
  local at, level = 1, 0

  local function fail(expected)
    error(format('Expected %s but found invalid token at character %d', expected, at), 0)
  end

  -- The next symbol that is not a space.
  local function symbol()
    at = find(text, '[^ \n\r\t]', at) or #text + 1
    return sub(text, at, at)
  end

  local function read_text()
    local start, finish = at + 1, at
    repeat
      finish = find(text, '["\\]', finish + 1) or fail('string end')
      local is_escape = byte(text, finish) == 92
      if is_escape then finish = finish + 1 end
    until not is_escape
    -- The first half of a symbol that takes two codes.
    local high
    local value = gsub(sub(text, start, finish - 1), '\\(.)(%x?%x?%x?%x?)', function(kind, digits)
      if kind ~= 'u' then return (unescaped[kind] or fail('escape code')) .. digits end
      local code = #digits == 4 and tonumber(digits, 16) or fail('escape code')
      if code >= 0xd800 and code < 0xdc00 then
        high = code
        return ''
      end
      if high then code, high = 0x10000 + (high - 0xd800) * 0x400 + code - 0xdc00, nil end
      return utf8(code)
    end)
    at = finish + 1
    return value
  end

  local function read()
    local first = symbol()
    if first == '"' then return read_text() end
    if first == '{' or first == '[' then
      local result, count, last = {}, 0, first == '{' and '}' or ']'
      level = level + 1
      if level > LEVELS_MAX then error('Found too many nested data structures (' .. level .. ')', 0) end
      at = at + 1
      local next = symbol()
      if next == last then at = at + 1 end
      while next ~= last do
        count = count + 1
        local key = count
        if first == '{' then
          key = symbol() == '"' and read_text() or fail('object key string')
          if symbol() ~= ':' then fail('colon') end
          at = at + 1
        end
        result[key] = read()
        next = symbol()
        if next ~= ',' and next ~= last then fail('comma or ' .. (first == '{' and 'object' or 'array') .. ' end') end
        at = at + 1
      end
      level = level - 1
      return result
    end
    local word = match(text, '^[%w.+-]+', at) or fail('value')
    local value = ({ ['true'] = true, ['false'] = false, null = null })[word]
    if value == nil then value = tonumber(word) or fail('value') end
    at = at + #word
    return value
  end

  local value = read()
  if symbol() ~= '' then fail('the end') end
  return value
end

cjson = {
  null = null,
  decode = decode,
  encode = function(value)
    local parts = {}
    write(parts, value, 1)
    return table.concat(parts)
  end,
}
`

/** Removes what Redis does not have either, and prevents global variables, because they would not exist the next time. */
export const PRELUDE = `
do ${JSON_LIBRARY} end
local format, loadstring_any, sha1hex = string.format, loadstring, sha1hex

-- Integers have 32 bits in WebAssembly, but 64 in Redis. Times in milliseconds are larger.
string.format = function(pattern, ...)
  local args, at = { ... }, 0
  pattern = string.gsub(pattern, '%%([-+ #0]*%d*)%.?%d*(.)', function(size, kind)
    if kind == '%' then return end
    at = at + 1
    local value = kind:find('[diuxXo]') and tonumber(args[at])
    if not value or math.abs(value) < 2 ^ 31 and (value >= 0 or kind:find('[di]')) then return end
    if kind:find('[xXo]') then
      if value >= 0 and value < 2 ^ 32 then return end
      error('%' .. kind .. ' is only possible with numbers from 0 to 2^32 - 1', 4)
    end
    args[at] = value - math.fmod(value, 1)
    return '%' .. size .. '.0f'
  end)
  return format(pattern, unpack(args, 1, select('#', ...)))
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
  LOG_DEBUG = 0, LOG_VERBOSE = 1, LOG_NOTICE = 2, LOG_WARNING = 3,
  REPL_NONE = 0, REPL_AOF = 1, REPL_SLAVE = 2, REPL_REPLICA = 2, REPL_ALL = 3,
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
for _, name in ipairs({ 'call', 'pcall_command', 'sha1hex', 'debug', 'io', 'package', 'module', 'require', 'dofile',
  'loadfile', 'print', 'newproxy', 'getfenv', 'setfenv' }) do _G[name] = nil end
os = { clock = os.clock }
setmetatable(_G, {
  __index = function(_, name)
    error("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'", 2)
  end,
  __newindex = function() error('Attempt to modify a readonly table', 2) end,
})
`
