-- Every generated program follows this text.

-- show describes a value completely, except for an error's wording and the sign of NaN.
local function show(value, depth)
  local kind = type(value)
  if kind == 'number' then
    return value ~= value and 'nan' or string.format('%.17g', value)
  elseif kind == 'string' then
    return '<' .. value .. '>'
  elseif kind == 'boolean' then
    return tostring(value)
  elseif kind ~= 'table' or depth == 5 then
    return kind
  end
  local fields = {}
  for key, field in pairs(value) do
    if key == 'err' and type(field) == 'string' then
      field = string.match(field, '^%S*')
    end
    fields[#fields + 1] = show(key, depth + 1) .. '=' .. show(field, depth + 1)
  end
  table.sort(fields)
  return '{' .. table.concat(fields, ',') .. '}'
end

-- all describes its arguments, including trailing nils.
local function all(...)
  local values, text = {...}, ''
  for i = 1, select('#', ...) do
    text = text .. show(values[i], 1) .. ';'
  end
  return text
end

-- caught takes pcall's results, and drops an error's wording.
local function caught(ok, ...)
  if ok or type((...)) ~= 'string' then
    return ok, ...
  end
  return ok, 'message'
end

-- note records that it was called, and returns its arguments. keep saves a closure for result.
local notes, kept = '', {}
local function note(...)
  notes = notes .. all(...)
  return ...
end
local function keep(closure)
  kept[#kept + 1] = closure
end
local function result(...)
  for i = 1, #kept do
    note(kept[i]())
  end
  return all(...) .. ' notes: ' .. notes
end

local function none() end
local function two() return 21, 22 end
local function pass(...) return ... end
local f, g = two, pass
local a, b, c = 'A', false, nil
local i, n, m, s = 1, 2, 3, 's'
local t, u = {11, 12, 13}, {x = 'X'}
