package interpreter

import (
	"math"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// An Interpreter runs scripts.
type Interpreter struct {
	// entries has every name that a script can reach in Redis, by its library ("" for a global). An
	// entry is a function, an immutable Lua value, or one of the types below.
	entries map[string]map[string]any
}

type (
	subLibrary  struct{} // a global that is a library
	jsonNull    struct{}
	alias       string   // the same value as this entry of its library
	unsupported struct{} // a script that reads it is refused
)

// New returns an interpreter.
func New() *Interpreter {
	i := &Interpreter{entries: map[string]map[string]any{
		"":       globalEntries(),
		"string": stringEntries(),
		"table":  tableEntries(),
		"math":   mathEntries(),
		"redis":  redisEntries(),
		"cjson":  {"encode": encodeJSON, "decode": decodeJSON, "null": jsonNull{}},
	}}
	for symbol, o := range operators {
		i.entries[""][symbol] = o.apply
		i.entries[""][symbol+opReversed] = o.applyReversed
	}
	for _, name := range strings.Fields(refusedValues) {
		i.add(name, unsupported{})
	}
	for _, name := range strings.Fields(refusedFunctions) {
		i.add(name, func(f frame) int {
			f.refuse(name)
			return 0
		})
	}
	return i
}

// add adds an entry by its full name.
func (i *Interpreter) add(name string, entry any) {
	library, field, inLibrary := strings.Cut(name, ".")
	if !inLibrary {
		library, field = "", name
	}
	i.entries[library][field] = entry
}

// What Redis has, and lock scripts do not need. A function is refused only when it is called.
const (
	refusedValues    = `_G bit cmsgpack coroutine struct cjson._NAME cjson._VERSION`
	refusedFunctions = `__redis__err__handler collectgarbage gcinfo load loadstring rawset
		string.dump table.foreach table.foreachi table.setn
		math.atan2 math.random math.randomseed
		redis.acl_check_cmd redis.breakpoint redis.debug
		cjson.decode_invalid_numbers cjson.decode_max_depth cjson.encode_invalid_numbers cjson.encode_keep_buffer
		cjson.encode_max_depth cjson.encode_number_precision cjson.encode_sparse_array cjson.new`
)

func globalEntries() map[string]any {
	return map[string]any{
		"_VERSION":     lua.LString("Lua 5.1"),
		"assert":       assert,
		"error":        raise,
		"getmetatable": getMetatable,
		"ipairs":       ipairs,
		"next":         next,
		"pairs":        pairs,
		"pcall":        pcall,
		"rawequal":     rawEqual,
		"rawget":       rawGet,
		"select":       selectArguments,
		"setmetatable": setMetatable,
		"tonumber":     toNumber,
		"tostring":     toString,
		"type":         typeOf,
		"unpack":       unpack,
		"xpcall":       xpcall,

		"cjson":  subLibrary{},
		"math":   subLibrary{},
		"redis":  subLibrary{},
		"string": subLibrary{},
		"table":  subLibrary{},

		// Scripts cannot name these.
		opNegate:       negate,
		opBound:        bound,
		opConcatenate:  concatenate,
		opFill:         fill,
		opLength:       lengthOf,
		opStore:        store,
		opStoreGlobal:  storeGlobal,
		ipairsIterator: nextItem,
		pairsIterator:  next,
	}
}

func stringEntries() map[string]any {
	return map[string]any{
		"byte":    stringByte,
		"char":    stringChar,
		"find":    stringFind,
		"format":  stringFormat,
		"gfind":   alias("gmatch"),
		"gmatch":  stringGmatch,
		"gsub":    stringGsub,
		"len":     stringLen,
		"lower":   changeCase('A', 'a'),
		"match":   stringMatch,
		"rep":     stringRep,
		"reverse": stringReverse,
		"sub":     stringSub,
		"upper":   changeCase('a', 'A'),
	}
}

func tableEntries() map[string]any {
	return map[string]any{
		"concat": tableConcat,
		"getn":   tableGetn,
		"insert": tableInsert,
		"maxn":   tableMaxn,
		"remove": tableRemove,
		"sort":   tableSort,
	}
}

func mathEntries() map[string]any {
	return map[string]any{
		"abs":   unary(math.Abs),
		"ceil":  unary(math.Ceil),
		"deg":   unary(func(x float64) float64 { return x / radiansPerDegree }),
		"floor": unary(math.Floor),
		"fmod":  mathFmod,
		"frexp": mathFrexp,
		"huge":  lua.LNumber(math.Inf(1)),
		"ldexp": mathLdexp,
		"max":   extreme(func(a, b float64) bool { return a > b }),
		"min":   extreme(func(a, b float64) bool { return a < b }),
		"mod":   alias("fmod"),
		"modf":  mathModf,
		"pi":    lua.LNumber(math.Pi),
		"pow":   mathPow,
		"rad":   unary(func(x float64) float64 { return x * radiansPerDegree }),
		"sqrt":  unary(math.Sqrt),

		"acos":  transcendental(math.Acos),
		"asin":  transcendental(math.Asin),
		"atan":  transcendental(math.Atan),
		"cos":   transcendental(math.Cos),
		"cosh":  transcendental(math.Cosh),
		"exp":   transcendental(math.Exp),
		"log":   transcendental(math.Log),
		"log10": mathLog10,
		"sin":   transcendental(math.Sin),
		"sinh":  transcendental(math.Sinh),
		"tan":   transcendental(math.Tan),
		"tanh":  transcendental(math.Tanh),
	}
}

func redisEntries() map[string]any {
	return map[string]any{
		"call":               func(f frame) int { return f.command(true) },
		"pcall":              func(f frame) int { return f.command(false) },
		"error_reply":        errorReply,
		"log":                redisLog,
		"replicate_commands": func(f frame) int { return f.results(lua.LTrue) },
		"set_repl":           setReplication,
		"setresp":            setProtocol,
		"sha1hex":            sha1Hex,
		"status_reply":       statusReply,

		"LOG_DEBUG":         lua.LNumber(0),
		"LOG_VERBOSE":       lua.LNumber(1),
		"LOG_NOTICE":        lua.LNumber(2),
		"LOG_WARNING":       lua.LNumber(3),
		"REPL_NONE":         lua.LNumber(0),
		"REPL_AOF":          lua.LNumber(1),
		"REPL_REPLICA":      lua.LNumber(2),
		"REPL_SLAVE":        lua.LNumber(2),
		"REPL_ALL":          lua.LNumber(3),
		"REDIS_VERSION":     lua.LString(data.Version),
		"REDIS_VERSION_NUM": lua.LNumber(data.VersionNumber),
	}
}
