package resp

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/lockd-io/lockd/internal/docs"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// This file implements connection commands, which most clients send first.

func ok(x *call) { x.status("OK") }

// config implements CONFIG. There is nothing to configure, but clients enable keyspace events
// before they wait for them.
func config(x *call) {
	const events = "notify-keyspace-events"
	matchesEvents := func(pattern string) bool {
		return len(pattern) <= scanPatternSizeMax && parsePattern(strings.ToLower(pattern)).matches(events)
	}
	switch sub := strings.ToLower(x.args[1]); {
	case sub != "get" && sub != "set":
		x.failSubcommand()
	case len(x.args) == 2:
		x.fail("ERR wrong number of arguments for 'config|" + sub + "' command")
	case sub == "get" && slices.ContainsFunc(x.args[2:], matchesEvents):
		x.value(data.Map{events, "AKE"})
	case sub == "get":
		x.mapHeader(0)
	case len(x.args) == 4 && strings.EqualFold(x.args[2], events):
		x.status("OK")
	default:
		x.fail("LOCKD CONFIG SET supports only " + events)
	}
}

// failSubcommand replies that the command's first argument is not supported.
func (x *call) failSubcommand() {
	x.fail(fmt.Sprintf("LOCKD unknown subcommand '%.64s', or unsupported arguments: see %s",
		x.args[1], docs.At+"docs/reference/redis-protocol.md"))
}

func ping(x *call) {
	switch {
	case len(x.args) > 2:
		x.fail("ERR wrong number of arguments for 'ping' command")
	case x.conn.isOnlySubscriber():
		x.list("pong", strings.Join(x.args[1:], ""))
	case len(x.args) == 2:
		x.bulk(x.args[1])
	default:
		x.status("PONG")
	}
}

func echo(x *call) { x.bulk(x.args[1]) }

func quit(x *call) {
	x.conn.quit()
	x.status("OK")
}

func reset(x *call) {
	c := x.conn
	c.leave()
	c.database, c.name = 0, ""
	x.setProtocol(2)
	c.identifyPeer()
	x.status("RESET")
}

// hello implements HELLO [version [AUTH user password] [SETNAME name]].
func hello(x *call) {
	version := x.conn.version
	args := x.args[1:]
	if len(args) > 0 {
		n, valid := data.ParseInteger(args[0])
		if !valid {
			x.fail("ERR Protocol version is not an integer or out of range")
			return
		}
		if n != 2 && n != 3 {
			x.fail("NOPROTO unsupported protocol version")
			return
		}
		version, args = int(n), args[1:]
	}
	name := x.conn.name
	for len(args) > 0 {
		switch option := strings.ToLower(args[0]); {
		case option == "auth" && len(args) >= 3:
			if !x.login(args[1], args[2]) {
				return
			}
			args = args[3:]
		case option == "setname" && len(args) >= 2:
			if !x.checkName(args[1]) {
				return
			}
			name, args = args[1], args[2:]
		default:
			x.fail(fmt.Sprintf("ERR Syntax error in HELLO option '%.32s'", args[0]))
			return
		}
	}
	if x.conn.admission == unauthenticated {
		x.fail("NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> " +
			"<pass> option can be used to authenticate the client and select the RESP protocol version at the same time")
		return
	}
	x.setProtocol(version)
	x.conn.name = name
	x.mapHeader(7)
	x.values([]any{
		"server", "redis", "version", data.Version, "proto", version, "id", int(x.conn.id),
		"mode", "standalone", "role", "master", "modules", []any{},
	})
}

// setProtocol sets the protocol version, starting with this reply.
func (x *call) setProtocol(version int) {
	c := x.conn
	c.version, x.version = version, version
	c.mu.Lock()
	c.pushes = version
	c.mu.Unlock()
}

// auth implements AUTH [user] password.
func auth(x *call) {
	user, password := "default", x.args[1]
	switch {
	case len(x.args) == 3:
		user, password = x.args[1], x.args[2]
	case len(x.args) > 3:
		x.fail("ERR syntax error")
		return
	case !x.who.HasPolicy():
		x.fail("ERR AUTH <password> called without any password configured for the default user. Are you sure your " +
			"configuration is correct?")
		return
	}
	if x.login(user, password) {
		x.status("OK")
	}
}

func selectDatabase(x *call) {
	if x.useDatabase(x.args[1]) {
		x.conn.database = x.database
		x.status("OK")
	}
}

// useDatabase sets the call's database, or replies with an error if number is invalid.
func (x *call) useDatabase(number string) bool {
	n, valid := data.ParseInteger(number)
	switch {
	case !valid:
		x.fail(string(data.ErrInteger))
	case n < 0 || n >= data.DatabasesMax:
		x.fail("ERR DB index is out of range")
	default:
		x.database = int(n)
		return true
	}
	return false
}

func client(x *call) {
	switch sub := strings.ToLower(x.args[1]); {
	case sub == "setinfo" && len(x.args) == 4 && strings.Contains(x.args[3], "lockapi/redis"):
		x.conn.admission = misdirected
		x.status("OK")
	case sub == "setinfo" && len(x.args) == 4 && isOneOf(x.args[2], "lib-name", "lib-ver"):
		if x.checkName(x.args[3]) {
			x.status("OK")
		}
	case sub == "reply" && len(x.args) == 3 && isOneOf(x.args[2], "on"),
		isOneOf(sub, "no-evict", "no-touch") && len(x.args) == 3 && isOneOf(x.args[2], "on", "off"):
		x.status("OK")
	case sub == "maint_notifications": // current clients try it on every connection, and Redis lacks it too
		x.fail("ERR unknown subcommand 'maint_notifications'")
	case sub == "setname" && len(x.args) == 3:
		if x.checkName(x.args[2]) {
			x.conn.name = x.args[2]
			x.status("OK")
		}
	case sub == "getname" && len(x.args) == 2:
		if x.conn.name == "" {
			x.null()
		} else {
			x.bulk(x.conn.name)
		}
	case sub == "id" && len(x.args) == 2:
		x.integer(x.conn.id)
	case sub == "tracking" && len(x.args) > 2:
		x.track(x.args[2:])
	default:
		x.failSubcommand()
	}
}

// checkName reports whether Redis accepts a name for a client, and replies with an error if not.
func (x *call) checkName(name string) bool {
	if strings.ContainsFunc(name, func(r rune) bool { return r < '!' || r > '~' }) {
		x.fail("ERR Client names cannot contain spaces, newlines or special characters.")
		return false
	}
	return true
}

// isOneOf reports whether an argument is one of some lowercase words, in any case.
func isOneOf(arg string, words ...string) bool { return slices.Contains(words, strings.ToLower(arg)) }

// info implements INFO with the fields that clients check: the version, the loading state and
// cluster support.
func info(x *call) {
	shards := min(1, len(x.conn.server.members()))
	x.verbatim("# Server\r\nredis_version:" + data.Version + "\r\nredis_mode:standalone\r\nserver_name:lockd\r\n" +
		"# Persistence\r\nloading:0\r\n# Replication\r\nrole:master\r\nconnected_slaves:0\r\n# Cluster\r\ncluster_enabled:" +
		strconv.Itoa(shards) + "\r\n")
}

// role implements ROLE. Every node claims to be a master, because some clients send no writes to
// replicas.
func role(x *call) { x.list("master", 0, []any{}) }

// await implements WAIT replicas milliseconds, which counts the other nodes that have the
// connection's writes. Every reply already implies that a quorum has the write.
func await(x *call) {
	_, validCount := data.ParseInteger(x.args[1])
	if timeout, valid := data.ParseInteger(x.args[2]); !validCount || !valid || timeout < 0 {
		x.fail(string(data.ErrInteger))
		return
	}
	status, err := x.conn.server.service.Status(x.conn.ctx)
	voters := 0
	for i := range status.Nodes {
		if status.Nodes[i].Voter {
			voters++
		}
	}
	if err != nil || voters == 0 {
		voters = 1
	}
	x.integer(int64(voters / 2))
}
