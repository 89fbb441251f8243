package resp

import (
	"crypto/sha1"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A script or transaction that has taken a lock is refused before it can set the expiry. If its
// first write stayed, the lock would be held forever.
//
//fault:refusal-keeps-earlier-writes
func TestRefusalUndoesEverything(t *testing.T) {
	inBubble(t, options{}, func(t *testing.T, connect func() *testClient) {
		c := connect()
		for _, command := range []string{"publish +switch-master x", "keys a?b*c", "xadd s * a b", "scan 0", "script kill"} {
			call := "'" + strings.ReplaceAll(command, " ", "', '") + "'"
			for _, caught := range []string{"redis.pcall(%s)", "pcall(redis.call, %s)"} {
				script := "redis.call('setnx', 'k', 'v') " + fmt.Sprintf(caught, call) + " return 1"
				assert.Regexp(t, "^-LOCKD ", c.ask(`eval "`+script+`" 0`), script)
				c.want("del k", ":0")
			}
			c.want("multi", "+OK")
			c.want("setnx k v", "+QUEUED")
			assert.Regexp(t, `^(\+QUEUED -LOCKD |-LOCKD .* -EXECABORT )`, c.ask(command)+" "+c.ask("exec"), command)
			c.want("del k", ":0")
		}
	})
}

// A lineLog collects what a logger writes.
type lineLog struct {
	mu    sync.Mutex
	lines []string
}

func (l *lineLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, string(line))
	return len(line), nil
}

func (l *lineLog) take() (lines []string) {
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	lines, l.lines = l.lines, nil
	return lines
}

// The client of a withdrawn command has left, so only the log can tell.
func TestWithdrawalIsLogged(t *testing.T) {
	var log lineLog
	o, _ := scriptsTaking(longTime)
	o.Logger = slog.New(slog.NewTextHandler(&log, nil))
	inBubble(t, o, func(t *testing.T, connect func() *testClient) {
		gone := connect()
		gone.send(strings.Repeat(longScript, 30) + "SET k secret\r\n")
		_ = gone.Close()
		time.Sleep(commandMax)
		assert.Contains(t, strings.Join(log.take(), ""), "the client disconnected before its command could take effect")
	})
}

func TestRefusalsAreLogged(t *testing.T) {
	var log lineLog
	inBubble(t, options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(t *testing.T, connect func() *testClient) {
		c := connect()
		const script = "return redis.pcall('xadd', KEYS[1], ARGV[1])"
		for range 3 {
			c.ask(`eval "` + script + `" 1 k secret`)
		}
		c.ask(`eval "return {err = 'LOCKD secret'}" 0`) // an ordinary reply
		c.ask("publish +secret secret")
		c.ask("publish +other secret") // the same line
		lines := log.take()
		require.Len(t, lines, 2)
		assert.Contains(t, lines[0], "unknown command 'xadd'")
		assert.Contains(t, lines[0], fmt.Sprintf("command=eval sha=%x", sha1.Sum([]byte(script))))
		assert.Contains(t, lines[1], "command=publish omitted=2")
		assert.NotContains(t, lines[0]+lines[1], "secret")

		// Valid Lua that lockd does not compile.
		for command, text := range map[string]string{
			`eval "%s" 0`: "local goto = 1", `script load "%s"`: "local goto = 2",
		} {
			assert.Regexp(t, "^-LOCKD ", c.ask(fmt.Sprintf(command, text)))
			assert.Contains(t, strings.Join(log.take(), ""), fmt.Sprintf("sha=%x", sha1.Sum([]byte(text))))
		}

		time.Sleep(refusalLogInterval)
		for i := range 2 * identityRefusalLinesMax {
			c.ask(fmt.Sprintf("unknown%c", 'a'+i))
		}
		assert.Len(t, log.take(), identityRefusalLinesMax)
	})
}
