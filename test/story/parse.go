package story

import (
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// lines splits the input into lines without comments, and repeats those with {a..b}.
func lines(t testing.TB, input string) []string {
	var all []string
	for line := range strings.Lines(input) {
		line = strings.TrimSpace(line)
		head, rest, found := strings.Cut(line, "{")
		bounds, tail, closed := strings.Cut(rest, "}")
		first, last, ranged := strings.Cut(bounds, "..")
		switch {
		case line == "" || line[0] == '#':
		case !found || !closed || !ranged:
			all = append(all, line)
		default:
			end := Number(t, last, "")
			for n := Number(t, first, ""); n <= end; n++ {
				digits := strconv.FormatUint(n, 10)
				all = append(all, head+digits+strings.ReplaceAll(tail, "{n}", digits))
			}
		}
	}
	return all
}

// opNamed indexes the ops by name, since a storybook can have a hundred thousand commands.
var opNamed = func() map[string]api.Op {
	all := make(map[string]api.Op)
	for op := range api.Op(math.MaxUint8) {
		all[op.String()] = op
	}
	return all
}()

// Command parses a line with a command.
func Command(t testing.TB, line string) api.Command {
	words := strings.Fields(line)
	c := api.Command{}
	if sender, seq, found := strings.Cut(words[0], "#"); found {
		c.Session, c.Seq = api.SessionID(Number(t, sender, "s")), api.Seq(Number(t, seq, ""))
		words = words[1:]
	} else if id, ok := strings.CutPrefix(words[0], "s"); ok && opNamed[words[0]] == 0 {
		c.Session = api.SessionID(Number(t, id, ""))
		words = words[1:]
	}
	c.Op, words = opNamed[words[0]], words[1:]
	if c.Op == api.OpWrite {
		parseWrites(t, &c, words)
		return c
	}
	if c.Op == api.OpKeyspace {
		if key, value, _ := strings.Cut(words[0], "="); key == "expires" || key == "identity" {
			parseOption(t, &c, key, value)
			words = words[1:]
		}
		c.Body = request(t, words)
		return c
	}
	subject := ""
	if len(words) > 0 && !strings.Contains(words[0], "=") {
		subject, words = words[0], words[1:]
	}
	parseSubject(t, &c, subject)
	for _, word := range words {
		key, value, _ := strings.Cut(word, "=")
		parseOption(t, &c, key, value)
	}
	return c
}

// parseWrites parses keys, each with its condition and its change: "x token=t3 put=v life=10s y
// token=t4 delete". "x chained put=w" changes x again.
func parseWrites(t testing.TB, c *api.Command, words []string) {
	for _, word := range words {
		key, value, option := strings.Cut(word, "=")
		if word == "chained" {
			c.Writes[len(c.Writes)-1].Chained = true
			continue
		}
		if !option && word != "delete" {
			c.Writes = append(c.Writes, api.Write{Name: parseText(t, word)})
			continue
		}
		if key == "expires" {
			c.Expires = api.Instant(parseDuration(t, value))
			continue
		}
		if word == "reserve=yes" {
			c.Reserve = true
			continue
		}
		w := &c.Writes[len(c.Writes)-1]
		switch key {
		case "token":
			w.Token = api.Token(1<<48 + Number(t, value, "t"))
		case "since":
			w.Since = api.Index(Number(t, value, ""))
		case "until":
			w.Timed, w.Until = true, api.Instant(parseDuration(t, value))
		case "put":
			w.Kind, w.Value = api.WritePut, parseText(t, value)
		case "freeze": // a manual hold with this hold key, and optionally a reason after a colon
			holdKey, why, _ := strings.Cut(value, ":")
			w.Kind, w.Value = api.WritePut, `{"KeyHash":"`+api.HashHoldKey(holdKey)+why
		case "say":
			w.Kind, w.Value = api.WriteMessage, parseText(t, value)
		case "delete":
			w.Kind = api.WriteDelete
		case "end":
			w.Kind, w.TTL = api.WriteEnd, parseDuration(t, value)
		case "life":
			w.TTL = api.KeepTTL
			if value != "same" {
				w.TTL = parseDuration(t, value)
			}
		default:
			t.Fatalf("no option %q of a key", key)
		}
	}
}

func parseSubject(t testing.TB, c *api.Command, subject string) {
	switch c.Op {
	case api.OpOpen:
		c.Nonce = nonce(subject)
		c.Secret = secret(subject)
		c.TTL = 10 * api.Second
	case api.OpAttach:
		c.Nonce = nonce(subject)
	case api.OpDisconnect:
		c.For = c.Session
		c.Proof = nonce(subject).Lo
		c.Session = 0
	case api.OpReclaim:
		c.Nonce = nonce(subject)
		c.For = c.Session
		c.Session = 0
	case api.OpRead, api.OpTakeover, api.OpWindDown:
		c.Nonce = nonce(subject)
	case api.OpRecover:
		subject, lost, _ := strings.Cut(subject, "/") // the clusters that it replaces
		c.Nonce = api.Nonce{Hi: nonce(subject).Lo}
		c.MaxHold = api.Forever
		c.Past = new(api.Past)
		if lost != "" {
			c.Past.Clusters = strings.Split(lost, ",")
		}
	case api.OpSupersede:
		c.Nonce = nonce(subject)
		c.Past = new(api.Past)
		if subject != "nothing" {
			c.Past.Clusters = strings.Split(subject, ",")
		}
	case api.OpForce, api.OpStore, api.OpRecall:
		c.Specs = []api.LockSpec{{Name: parseText(t, subject)}}
	case api.OpRenew:
		c.Seq = api.Seq(Number(t, subject, ""))
	case api.OpAcquire:
		for name := range strings.SplitSeq(subject, ",") {
			c.Specs = append(c.Specs, api.LockSpec{Name: parseText(t, name), Kind: api.KindLock, Mode: api.Exclusive})
		}
	case api.OpFinish:
		parseOption(t, c, "names", subject)
	case api.OpRelease, api.OpExtend, api.OpKeep, api.OpDetach:
		c.Grant = api.GrantID(Number(t, subject, "g"))
	case api.OpAbandon:
		c.Target = api.Seq(Number(t, subject, "#"))
	case api.OpJob:
		c.Job = &api.JobReport{Name: parseText(t, subject)}
	case api.OpClose:
	default:
		t.Fatalf("no command %v %q", c.Op, subject)
	}
}

func parseOption(t testing.TB, c *api.Command, key, value string) {
	switch key {
	case "mark":
		c.Mark = api.Seq(Number(t, value, ""))
	case "seen":
		c.Seen = api.EventID(Number(t, value, ""))
	case "secret":
		c.Secret = secret(value)
	case "ttl":
		c.TTL = parseDuration(t, value)
	case "label":
		c.Label = parseText(t, value)
	case "identity":
		c.Identity = parseText(t, value)
	case "wait":
		c.Wait = parseDuration(t, value)
	case "max":
		c.MaxHold = parseDuration(t, value)
	case "min":
		c.MinHold = parseDuration(t, value)
	case "void":
		c.Void = true
	case "owner":
		c.Owner = parseText(t, value)
	case "grant":
		c.Grant = api.GrantID(Number(t, value, "g"))
	case "kind":
		c.Specs[0].Kind = api.Kind(Number(t, value, ""))
	case "mode":
		setEach(c, value, func(w *api.LockSpec, v string) {
			if v == "shared" {
				w.Mode = api.Shared
			} else if v != "exclusive" {
				w.Mode = api.Mode(Number(t, v, ""))
			}
		})
	case "permits":
		setEach(c, value, func(w *api.LockSpec, v string) {
			w.Permits = api.Permits(Number(t, v, ""))
			if w.Permits > 0 {
				w.Kind, w.Mode = api.KindSemaphore, api.Counted
			}
		})
	case "limit":
		setEach(c, value, func(w *api.LockSpec, v string) { w.Limit = api.Permits(Number(t, v, "")) })
	case "for":
		c.Behalf = api.BehalfNobody
		if value != "none" {
			c.Behalf, c.For = api.BehalfAnother, api.SessionID(Number(t, value, "s"))
		}
	case "key":
		c.Nonce = nonce(value)
	case "name":
		c.Specs = []api.LockSpec{{Name: parseText(t, value)}}
	case "names":
		for name := range strings.SplitSeq(value, ",") {
			c.Specs = append(c.Specs, api.LockSpec{Name: parseText(t, name)})
		}
	case "and":
		if value == "nothing" {
			c.Specs = nil
			return
		}
		c.Specs = append(c.Specs, api.LockSpec{Name: value, Kind: api.KindLock, Mode: api.Exclusive})
	default:
		parseRareOption(t, c, key, value)
	}
}

// parseRareOption parses the options for OpForce, OpRecover, delayed duplicates and deadlocks.
func parseRareOption(t testing.TB, c *api.Command, key, value string) {
	switch key {
	case "of":
		c.For = api.SessionID(Number(t, value, "s"))
	case "target":
		c.Target = api.Seq(Number(t, value, "#"))
	case "own":
		c.Own = true
	case "proof":
		c.Proof = Number(t, value, "")
	case "token":
		c.Token = api.Token(1<<48 + Number(t, value, "t"))
	case "last":
		c.LastToken = api.Token(1<<48 + Number(t, value, "t"))
	case "part":
		c.Nonce.Lo = Number(t, value, "")
	case "floor":
		c.Floor = api.Token(1<<48 + Number(t, value, "t"))
	case "force":
		c.Force = true
	case "observed":
		c.Observed = api.Instant(parseDuration(t, value))
	case "expires":
		c.Expires = api.Instant(parseDuration(t, value))
	case "kept":
		c.Nonce = nonce(value).Remembered()
	case "waiters":
		c.MaxWaiters = uint32(Number(t, value, ""))
	case "converts":
		c.Converts = api.GrantID(Number(t, value, "g"))
	case "need":
		c.Need = uint32(Number(t, value, ""))
	case "holdkey":
		c.HoldKey = api.HashHoldKey(parseText(t, value))
	case "rawkey": // a hold key that no backend has hashed
		c.HoldKey = parseText(t, value)
	case "resume":
		c.Resume = true
	case "parks":
		c.Parks = true
	case "stage":
		c.Stage = api.Stage(Number(t, value, ""))
	case "frees":
		c.Frees = true
	case "notify":
		c.Notify = true
	case "detect":
		c.Detect = true
	case "within":
		for ref := range strings.SplitSeq(value, ",") {
			parts := strings.SplitN(ref+"//", "/", 4)
			c.Within = append(c.Within, api.GrantRef{
				Session: api.SessionID(Number(t, parts[0], "s")), Grant: api.GrantID(Number(t, parts[1], "g")),
				Proof: secret(parts[2]).Proof(),
			})
		}
	case "put":
		c.Body = request(t, []string{"then", "put:" + value})
	case "value":
		c.Body = parseText(t, value)
	default:
		parseManualOption(t, c, key, value)
	}
}

// setEach calls set for each name of an acquire, with its value from a list.
func setEach(c *api.Command, values string, set func(*api.LockSpec, string)) {
	for i, v := range strings.Split(values, ",") {
		set(&c.Specs[i], v)
	}
}

// nonce makes a nonce that is the same for the same word.
func nonce(word string) api.Nonce {
	h := uint64(0)
	for i := range len(word) {
		h = h<<8 | uint64(word[i])
	}
	return api.Nonce{Hi: 1, Lo: h}
}

func secret(word string) (s api.Secret) {
	copy(s[:], word)
	return s
}

func parseText(t testing.TB, word string) string {
	if strings.HasPrefix(word, `"`) {
		unquoted, err := strconv.Unquote(word)
		if err != nil {
			t.Fatalf("%s: got %v; want no error", word, err)
		}
		return unquoted
	}
	if of, times, found := strings.Cut(word, "*"); found {
		return strings.Repeat(of, int(Number(t, times, "")))
	}
	return word
}

// Number parses a number after a prefix, as in s1.
func Number(t testing.TB, word, prefix string) uint64 {
	digits, ok := strings.CutPrefix(word, prefix)
	n, err := strconv.ParseUint(digits, 10, 64)
	if !ok || err != nil {
		t.Fatalf("no number: %q", word)
	}
	return n
}

func parseDuration(t testing.TB, word string) api.Duration {
	if word == "forever" {
		return api.Forever
	}
	d, err := time.ParseDuration(word)
	if err != nil {
		t.Fatalf("no duration: %q", word)
	}
	return api.Duration(d)
}
