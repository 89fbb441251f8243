package interpreter

import (
	"crypto/sha1"
	"encoding/hex"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// This file has Redis's library "redis".

// command implements redis.call and redis.pcall.
func (f frame) command(throws bool) int {
	v := f.execute()
	if t, is := v.(*lua.LTable); is && throws && t.RawGetString("err") != lua.LNil {
		f.Error(v, 0)
	}
	return f.results(v)
}

func (f frame) execute() lua.LValue {
	if f.GetTop() == 0 {
		return f.tagged("err", "ERR Please specify at least one argument for this redis lib call")
	}
	args := make([]string, f.GetTop())
	for i := range args {
		switch v := f.Get(i + 1).(type) {
		case lua.LString:
			args[i] = string(v)
		case lua.LNumber:
			args[i] = f.formatNumber(float64(v), argumentDigits)
		default:
			return f.tagged("err", "ERR Lua redis lib command arguments must be strings or integers")
		}
	}
	reply, err := f.call(args)
	if err != nil {
		f.abort(err)
	}
	return f.toLua(reply)
}

// tagged returns the table for an error or a status.
func (r *run) tagged(tag, text string) *lua.LTable {
	t := r.main.CreateTable(0, 1)
	t.RawSetString(tag, lua.LString(text))
	return t
}

const wrongArguments = "ERR wrong number or type of arguments"

func statusReply(f frame) int {
	if f.GetTop() != 1 || f.Get(1).Type() != lua.LTString {
		return f.results(f.tagged("err", wrongArguments))
	}
	return f.results(f.tagged("ok", f.text(1)))
}

// errorReply takes the first of several words as the error's code. The default is ERR.
func errorReply(f frame) int {
	if f.GetTop() != 1 || f.Get(1).Type() != lua.LTString {
		return f.results(f.tagged("err", wrongArguments))
	}
	code, message, hasCode := strings.Cut(strings.TrimPrefix(f.cText(1), "-"), " ")
	if !hasCode {
		code, message = "ERR", code
	}
	return f.results(f.tagged("err", code+" "+strings.Trim(message, "\r\n")))
}

// require raises an error as Redis's functions do.
func (f frame) require(holds bool, message string) {
	if !holds {
		f.Error(f.tagged("err", message), 0)
	}
}

func sha1Hex(f frame) int {
	f.require(f.GetTop() == 1, wrongArguments)
	text := ""
	if lua.LVCanConvToString(f.Get(1)) {
		text = f.text(1)
	}
	sum := sha1.Sum([]byte(text))
	return f.results(lua.LString(hex.EncodeToString(sum[:])))
}

// setting returns the first argument, which Redis reads as 0 if it is not a number.
func (f frame) setting() int {
	if _, is := asNumber(f.Get(1)); !is {
		return 0
	}
	return f.integer(1)
}

// redisLog discards its message: a client must not write to the node's log.
func redisLog(f frame) int {
	_, isNumber := asNumber(f.Get(1))
	f.require(f.GetTop() >= 2 && isNumber, wrongArguments)
	f.require(f.setting() >= 0 && f.setting() <= 3, "ERR Invalid debug level.")
	return 0
}

// setReplication has no effect: every write is replicated.
func setReplication(f frame) int {
	f.require(f.GetTop() == 1 && f.setting() >= 0 && f.setting() <= 3, "ERR Invalid replication flags.")
	return 0
}

func setProtocol(f frame) int {
	f.require(f.GetTop() == 1 && (f.setting() == 2 || f.setting() == 3), "ERR RESP version must be 2 or 3.")
	if f.setting() == 3 {
		f.refuse("redis.setresp(3)")
	}
	return 0
}
