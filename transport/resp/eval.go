package resp

import (
	"strings"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
	"github.com/lockd-io/lockd/transport/resp/internal/script"
)

func eval(x *call) ([]string, step) {
	n, ok := x.countKeys()
	if !ok || !x.allowed(actionScript) {
		return nil, nil
	}
	s, err := x.conn.server.scripts.Add(x.identity(), x.args[1])
	if err != nil {
		x.fail("LOCKD " + err.Error())
		return nil, nil
	}
	return x.script(s, n)
}

func evalsha(x *call) ([]string, step) {
	n, ok := x.countKeys()
	if !ok || !x.allowed(actionScript) {
		return nil, nil
	}
	s, known := x.conn.server.scripts.Find(x.identity(), x.args[1])
	if !known {
		x.fail("NOSCRIPT No matching script. Please use EVAL.")
		return nil, nil
	}
	return x.script(s, n)
}

// countKeys returns the number of a script's keys. If ok is false, it has replied with an error.
func (x *call) countKeys() (count int, ok bool) {
	switch n, valid := data.ParseInteger(x.args[2]); {
	case !valid:
		x.fail(string(data.ErrInteger))
	case n < 0:
		x.fail("ERR Number of keys can't be negative")
	case n > int64(len(x.args)-3):
		x.fail("ERR Number of keys can't be greater than number of args")
	default:
		return int(n), true
	}
	return 0, false
}

// script plans a script with n keys.
func (x *call) script(s *script.Script, n int) ([]string, step) {
	c := x.scriptCall(s)
	c.Keys, c.Arguments = x.args[3:3+n], x.args[3+n:]
	x.lua = c
	x.firstSource[0] = s.Text
	x.sources = x.firstSource[:]
	return c.Keys, func(a *attempt) (any, error) { return a.runScript(c) }
}

func (x *call) scriptCall(s *script.Script) *script.Call {
	return &script.Call{
		Client: &x.conn.scripts, Identity: x.identity(), Known: x.who.Identity() != "", Script: s,
		Withdrawn: func() bool { return x.isWithdrawn(false) },
	}
}

// runScript runs a script on the attempt's keys in a worker process.
func (a *attempt) runScript(c *script.Call) (reply any, err error) {
	if c.WaitsForTurn() {
		a.leave() // it will wait for other scripts
	}
	c.Queued = a.queued
	c.Latest = a.round.latest
	c.Earlier = a.took()
	if a.inCostly { // workers have their own scheduling
		a.conn.server.costly.Leave()
		defer func() {
			if late := a.conn.server.costly.Enter(a.ctx, a.identity()); late != nil {
				a.inCostly, err = false, late
			}
		}()
	}
	defer func() { a.scripts += c.Took }()
	reply, err = a.conn.server.scripts.Run(a.ctx, c, &a.tx, a.peek)
	if err != nil {
		a.failedScript = c.Script.Sum
	}
	if full := a.charge(max(c.Size, replySize(reply))); full != nil { // an error can be just as large
		return nil, full
	}
	return reply, err
}

// scriptCommand implements SCRIPT LOAD, EXISTS and FLUSH.
func scriptCommand(x *call) {
	if !x.allowed(actionScript) {
		return
	}
	scripts := x.conn.server.scripts
	switch strings.ToLower(x.args[1]) {
	case "load":
		if len(x.args) != 3 {
			x.fail("ERR wrong number of arguments for 'script|load' command")
			return
		}
		s, err := scripts.Add(x.identity(), x.args[2])
		if err != nil {
			x.fail("LOCKD " + err.Error())
			return
		}
		if err := scripts.Check(x.ctx, x.scriptCall(s)); err != nil {
			x.failedScript = s.Sum
			x.fail(err.Error())
			return
		}
		x.bulk(s.Sum)
	case "exists":
		if len(x.args) == 2 {
			x.fail("ERR wrong number of arguments for 'script|exists' command")
			return
		}
		x.array(len(x.args) - 2)
		for _, sum := range x.args[2:] {
			_, known := scripts.Find(x.identity(), sum)
			x.boolean(known)
		}
	case "flush":
		if len(x.args) > 3 || len(x.args) == 3 && !isOneOf(x.args[2], "sync", "async") {
			x.fail("ERR SCRIPT FLUSH only support SYNC|ASYNC option")
			return
		}
		scripts.Clear(x.identity())
		x.status("OK")
	default:
		x.failSubcommand()
	}
}
