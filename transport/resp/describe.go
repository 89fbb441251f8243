package resp

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// commands implements COMMAND, from which Redis Cluster clients learn key positions.
func commands(x *call) {
	known := x.conn.server.commands
	names, sub := slices.Sorted(maps.Keys(known)), "info"
	if len(x.args) > 1 {
		sub = strings.ToLower(x.args[1])
	}
	switch {
	case sub == "count" && len(x.args) == 2:
		x.value(len(names))
	case sub == "list" && len(x.args) == 2:
		x.bulks(names)
	case sub == "docs":
		x.mapHeader(0)
	case sub == "getkeys" && len(x.args) > 2:
		x.getKeys(x.args[2:])
	case sub == "info" && len(x.args) > 2+len(names): // the reply would be out of proportion
		x.fail("LOCKD too many command names: omit them to list all commands")
	case sub == "info":
		if len(x.args) > 2 {
			names = x.args[2:]
		}
		x.array(len(names))
		for _, name := range names {
			name = strings.ToLower(name)
			if k, found := known[name]; found {
				x.value(k.describe(name))
			} else {
				x.null()
			}
		}
	default:
		x.failSubcommand()
	}
}

// isScript reports whether a command's keys follow a script and their number.
func isScript(name string) bool { return name == "eval" || name == "evalsha" }

// describe returns a command's entry in the reply to COMMAND: its name, arity, flags, three key
// positions, ACL categories, tips, key specifications and subcommands.
func (k *command) describe(name string) []any {
	first, last, stride := k.keys[0], k.keys[1], k.keys[2]
	var flags, specs data.Set
	use := data.Set{data.Status("RW"), data.Status("access"), data.Status("update")}
	if data.IsReadOnly(name) {
		flags, use = data.Set{data.Status("readonly")}, data.Set{data.Status("RO"), data.Status("access")}
	}
	specify := func(index int, kind string, find data.Map) {
		specs = append(specs, data.Map{
			"flags", use,
			"begin_search", data.Map{"type", "index", "spec", data.Map{"index", index}},
			"find_keys", data.Map{"type", kind, "spec", find},
		})
	}
	switch {
	case last < 0:
		specify(first, "range", data.Map{"lastkey", last, "keystep", stride, "limit", 0})
	case first > 0:
		specify(first, "range", data.Map{"lastkey", last - first, "keystep", stride, "limit", 0})
	}
	if c := (data.Command{Name: name}); isScript(name) || c.HasKeyCount() {
		flags = data.Set{data.Status("movablekeys")}
		specify(2, "keynum", data.Map{"keynumidx", 0, "firstkey", 1, "keystep", 1})
	}
	return []any{name, k.arity, flags, first, last, stride, data.Set{}, data.Set{}, specs, data.Set{}}
}

// getKeys implements COMMAND GETKEYS.
func (x *call) getKeys(args []string) {
	name := strings.ToLower(args[0])
	k, known := x.conn.server.commands[name]
	switch {
	case !known:
		x.fail("ERR Invalid command specified")
	case !k.accepts(len(args)):
		x.fail("ERR Invalid number of arguments specified for command")
	case isScript(name):
		n, err := strconv.Atoi(args[2])
		if err != nil || n < 0 || n > len(args)-3 {
			n = 0
		}
		x.bulks(args[3 : 3+n])
	case k.keys[0] == 0:
		x.fail("ERR The command has no key arguments")
	default:
		positions := data.Command{Name: name, First: k.keys[0], Last: k.keys[1], Step: k.keys[2]}
		x.bulks(positions.Keys(args))
	}
}

// bulks encodes an array of strings.
func (r *reply) bulks(all []string) {
	r.array(len(all))
	for _, text := range all {
		r.bulk(text)
	}
}
