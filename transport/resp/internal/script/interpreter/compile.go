package interpreter

import (
	"regexp"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/parse"
)

// chunkName is the name of every script in error messages, as in Redis.
const chunkName = "user_script"

// A Script is a compiled script. It is immutable.
type Script struct {
	sum   string // SHA-1 of the source in hexadecimal, for error messages
	proto *lua.FunctionProto
}

// unparsable matches the Lua 5.1 that gopher-lua's parser rejects.
var unparsable = regexp.MustCompile(`\bgoto\b|--\[=|[\f\v]|\b0[xX][[:xdigit:]]+[pP]`)

// Compile compiles a script. If Redis might accept the script, the error is a refusal: a
// data.Error that starts with LOCKD.
func Compile(text, sum string) (*Script, error) {
	text, err := withoutShebang(text)
	if err != nil {
		return nil, err
	}
	chunk, err := parse.Parse(strings.NewReader(text), chunkName)
	if err != nil && unparsable.MatchString(text) {
		return nil, refusal("goto as a name, a comment that starts with [=, a form feed or a hexadecimal exponent")
	}
	if err != nil {
		return nil, err
	}
	w := &rewriter{scope: &scope{isVariadic: true}}
	chunk = w.block(chunk)
	if w.err != nil {
		return nil, w.err
	}
	if w.hasZero && w.hasNegativeZero { // Lua merges the two, and keeps whichever it emits first
		return nil, refusal("the constant -0")
	}
	proto, err := lua.Compile(chunk, chunkName)
	if err != nil { // the rewritten script needs more registers than the original
		return nil, refusal("a function with this many local variables or arguments")
	}
	proto.IsVarArg &^= lua.VarArgNeedsArg // skip the unused arg table
	trim(proto)
	return &Script{sum: sum, proto: proto}, nil
}

// trim frees the 18 KB of spare capacity that gopher-lua leaves in each function. A worker caches a
// thousand scripts within its memory limit.
func trim(p *lua.FunctionProto) {
	p.Code = slices.Clone(p.Code)
	p.Constants = slices.Clone(p.Constants)
	p.DbgSourcePositions = slices.Clone(p.DbgSourcePositions)
	p.DbgCalls = slices.Clone(p.DbgCalls)
	for _, inner := range p.FunctionPrototypes {
		trim(inner)
	}
}

// harmlessFlags lists the script flags that matter only to a Redis server that is full, a replica
// or part of a cluster.
var harmlessFlags = []string{"", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"}

// withoutShebang empties a first line such as "#!lua flags=allow-oom".
func withoutShebang(text string) (string, error) {
	if !strings.HasPrefix(text, "#!") {
		return text, nil
	}
	line, rest, found := strings.Cut(text, "\n")
	words := strings.Fields(line)
	if !found || words[0] != "#!lua" {
		return "", refusal("this first line")
	}
	for _, option := range words[1:] {
		flags, isFlags := strings.CutPrefix(option, "flags=")
		for flag := range strings.SplitSeq(flags, ",") {
			if !isFlags || !slices.Contains(harmlessFlags, flag) {
				return "", refusal("the flags in this first line")
			}
		}
	}
	return "\n" + rest, nil
}
