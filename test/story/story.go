// Package story holds and parses the storybooks: histories of the state machine as text, one
// subject per file. Package fsm's tests run them and compare the output, and package backendtest
// replays them through backends. It is only for tests.
//
// Directives:
//
//	entry [after=D | at=D] [term=N] [stamp=N] [floor=TOKEN] [terse | quiet]
//	    applies one entry, with a command per line, and prints the outcomes and
//	    then the whole state. Its timestamp is machine time, or D later, or D.
//	    term is the term of this and later entries in the log; stamp is the term of
//	    the timestamp, if that differs. terse prints no state; quiet only prints
//	    how many outcomes have each status.
//	level N
//	    begins a book about the rules of an earlier feature level.
//	print
//	    prints the whole state.
//	restore
//	    replaces the state with one restored from its snapshot, and prints it.
//	backup
//	    prints what a backup of the state carries, and replaces the state with a new
//	    one. Later recover commands carry the parts of that backup.
//	unconfirmed
//	    prints the carried holds that never expire and have not been changed since.
//	show NAME
//	list [prefix=P] [after=A] [limit=N] [count]
//	    prints one name, or a page of names, as a View shows them; with count, only
//	    the numbers of holders and waiters.
//	session s1 [limit=N]
//	    prints a session as a BriefView shows it.
//	lookup s1#3
//	    prints what the state knows about a command.
//	undelivered s1
//	    prints the session's unacknowledged events.
//	deadline
//	    prints when the next entry is due.
//	gaps
//	    prints the gaps of the token counter, and whether a token has been issued.
//
// Commands:
//
//	open NONCE [ttl=10s] [secret=NONCE] [label=TEXT]
//	s1#2 acquire NAME[,NAME...] [wait=0|D|forever] [owner=TEXT] [max=D]
//	    [min=D] [waiters=N] [detect] [within=s1/g1/SECRET,...] [mode=shared,...]
//	    [permits=N,... limit=N,...] [for=s2|none key=NONCE secret=TEXT]
//	    [holdkey=TEXT|rawkey=TEXT] [notify] [resume [stage=N]]
//	s1#3 detach g1 name=NAME|names=NAME,... holdkey=TEXT max=D [stage=N] [for=s2|none]
//	s1#3 finish NAME[,NAME...] holdkey=TEXT [stage=N]
//	s1#3 release g1 [void] [frees|parks] [own] [for=s2|none name=NAME secret=TEXT]
//	s1#4 extend g1 max=D
//	s1#5 abandon #2
//	s1#6 close
//	s1#7 keyspace [expires=INSTANT] grant LEASE [ttl=10] | revoke LEASE | look LEASE | renew LEASE...
//	s1#8 keyspace [if FIELD:KEY[..END]=VALUE...] then OPERATION... [else OPERATION...]
//	s1#9 keyspace lock NAME/LEASE | single NAME LEASE
//	s1#9 keyspace by=IDENTITY ...
//	s1#10 force NAME [of=s2] [token=TOKEN] [last=TOKEN]
//	s1#10 force and=nothing of=s2 [target=#SEQ]
//	s1#11 store NAME within=s1/g1/SECRET,... [value=TEXT] [expires=INSTANT]
//	s1#12 job NAME expect=D | forget | run=TOKEN END | START result=not_started
//	s1#12 job NAME TICK declare | TICK reschedule
//	s1#13 keep g1
//	s1#14 recall NAME
//	s1 renew NUMBER
//	s1 attach NONCE [secret=TEXT] [observed=INSTANT]
//	s1 disconnect NONCE (of an attach)
//	read NONCE
//	takeover NONCE [floor=TOKEN]
//	recover NONCE[/CLUSTER,...] [part=N] [floor=TOKEN] [put=KEY[=VALUE]] [max=D] [force]
//	supersede nothing|CLUSTER[,CLUSTER...] [floor=TOKEN]
//
// An acquire on behalf of another also takes expires=INSTANT and kept=NONCE.
//
// An acquire starts a run with START: job=NAME [host=TEXT] [manual] [maxrun=D] [TICK]. A release
// ends it with END: result=ok|failed|... [code=N] [took=D] [output=TEXT]. clock=D is the wall-clock
// time. TICK is tick=D [shift=D] [schedule=TEXT] [tz=TEXT] [rules=N] [attempts=N] [work=TEXT]
// [forced] [catchup] [badzone].
//
// Leases are hexadecimal. A transaction compares version, created, modified, value or lease, using
// =, >, < or ! (not equal). Its operations are put:KEY[=VALUE][@LEASE], delete:KEY[..END],
// get:KEY[..END][@REVISION], first:NAME/ (the first key created under NAME/) and
// last:NAME/@REVISION (the last one before a revision). An operation that ends with !NAME must not
// change that lock. One that ends with ~NAME may change only the client's own keys, in that lock
// and in those with shorter names. "lock" and "single" are etcd clients' locking transactions.
//
// Every command of a session also takes [mark=SEQ] [seen=EVENT].
// "x*600" is x repeated 600 times, and quoted text is unquoted as in Go. A line with
// {2..9} is repeated for each of these numbers; {n} in the rest of the line is the number.
//
// In the output, s1 is a session, s1#2 the command of s1 with seq 2, g1 a grant, and t1
// the first token of a new state. "=>" marks an outcome that is not a response. "as of entry 5"
// marks a response that was first produced in entry 5.
package story

import (
	"embed"
	"io/fs"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

//go:embed *.txt
var books embed.FS

// Books returns the storybooks by their names.
func Books() map[string]string {
	all := make(map[string]string)
	files, _ := fs.Glob(books, "*.txt")
	for _, file := range files {
		text, _ := books.ReadFile(file)
		all[strings.TrimSuffix(file, ".txt")] = string(text)
	}
	return all
}

// Entry parses the directive "entry". now is machine time, and term is the previous entry's. It
// returns the entry, its term in the log, and the output mode: "", "terse" or "quiet".
func Entry(
	t testing.TB, d *datadriven.TestData, now api.Instant, term api.Term,
) (e fsm.Entry, in api.Term, print string) {
	t.Helper()
	e.Now = now
	for _, arg := range d.CmdArgs {
		switch value := strings.Join(arg.Vals, ","); arg.Key {
		case "after":
			e.Now = now.Add(parseDuration(t, value))
		case "at":
			e.Now = api.Instant(parseDuration(t, value))
		case "term":
			term = api.Term(Number(t, value, ""))
		case "stamp":
			e.Term = api.Term(Number(t, value, ""))
		case "floor":
			e.Floor = api.Token(1<<48 + Number(t, value, "t"))
		case "terse", "quiet":
			print = arg.Key
		default:
			t.Fatalf("%s: no option %q", d.Pos, arg.Key)
		}
	}
	if e.Term == 0 {
		e.Term = term
	}
	for _, line := range lines(t, d.Input) {
		e.Commands = append(e.Commands, Command(t, line))
	}
	return e, term, print
}
