package checker_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
	"github.com/lockd-io/lockd/test/kit"
)

// cutSeeds limits the histories that are also cut into pieces, which takes several searches each.
const cutSeeds = 3000

// In every format, and with each optional field present and absent, the checker agrees with brute
// force. Only a JSON history that does not identify its grants may be refused.
func TestBruteForce(t *testing.T) {
	size := kit.Size(15_000, 1000)
	tally := make(map[string]int)
	for seed := uint64(0); tally["pass"]+tally["violated"] < size; seed++ {
		s := newScript(seed)
		text, h, err := s.load(t)
		if err != nil {
			require.True(t, s.mayBeAmbiguous(), "seed %d: %v\n%s", seed, err, text)
			require.Regexp(t, `^line \d+: \w+ (could apply to|applies to a whole grant)`, err, "seed %d\n%s", seed, text)
			tally["refused"]++
			continue
		}
		want := verdict.Violated
		if s.linearizable() {
			want = verdict.Pass
		}
		got := checker.Linearizable(h, time.Minute)
		if got.Verdict != want || !s.lied && want != verdict.Pass {
			t.Errorf("seed %d: %v %v, want %v (the service lied: %v)\n%s", seed, got.Verdict, got.Findings, want, s.lied, text)
			tally["wrong"]++
			require.Less(t, tally["wrong"], 5)
		}
		if !s.lied { // after a lie, the valid order need not be that of the positions
			whole := jepsen.Check(h, time.Minute)
			require.NotEqual(t, jepsen.Violated, whole.Verdict, "seed %d: %v\n%s", seed, whole.Findings, text)
			tally["witnessed"] += min(whole.Witnessed, 1)
		}
		if seed < cutSeeds {
			require.Empty(t, checker.WrongCuts(h), "seed %d\n%s", seed, text)
		}
		require.Empty(t, checker.FalseContradictions(h), "seed %d\n%s", seed, text)
		for _, f := range got.Findings {
			for _, id := range f.Ops {
				exists := slices.ContainsFunc(h, func(o history.Op) bool { return o.ID == id })
				require.True(t, exists, "seed %d: %v\n%s", seed, f, text)
			}
		}
		tally[string(want)]++
	}
	t.Log(tally)
	require.Greater(t, min(tally["pass"], tally["violated"]), size/4, "one verdict is rare")
	require.Greater(t, tally["witnessed"], size/20, "truthful positions are rare")
	require.Less(t, tally["refused"], size/4)
}

func (s *script) mayBeAmbiguous() bool {
	return !s.edn && slices.ContainsFunc(s.calls, func(c *call) bool {
		return c.of != nil && (!s.has("grant") || !c.knowsGrant())
	})
}

func (s *script) load(t *testing.T) (text string, h history.History, err error) {
	if !s.edn {
		text = s.asJSON(t)
		h, err = history.Load(strings.NewReader(text))
		return text, h, err
	}
	lock := history.Lock{Reentrant: s.has("reentrant"), Keyed: s.has("two locks")}
	if s.has("permits") {
		lock.Limit = 2
	}
	text = s.asEDN()
	h, err = history.FromJepsen(strings.NewReader(text), lock)
	return text, h, err
}

type object map[string]any

func (o object) setIf(present bool, field string, value any) {
	if present {
		o[field] = value
	}
}

func (s *script) asJSON(t *testing.T) string {
	var objects []object
	for session := 1; s.has("open") && session <= sessionsUsed; session++ {
		o := object{"client": session, "kind": "open", "session": session, "call": 0, "return": 1, "status": "ok"}
		o.setIf(s.ttl > 0, "ttl", s.ttl)
		objects = append(objects, o)
	}
	for _, c := range s.calls {
		o := s.request(c)
		s.respond(c, o)
		objects = append(objects, o)
	}
	if s.has("shuffled") {
		s.rng.Shuffle(len(objects), func(i, j int) { objects[i], objects[j] = objects[j], objects[i] })
	}
	var text strings.Builder
	for i, o := range objects {
		o.setIf(s.has("id"), "id", 3*i)
		require.NoError(t, json.NewEncoder(&text).Encode(o))
	}
	return text.String()
}

func wantsOf(c *call) (all []object) {
	for _, w := range c.wants {
		o := object{"name": w.name, "mode": w.mode}
		o.setIf(w.limit > 0, "permits", w.permits)
		o.setIf(w.limit > 0, "limit", w.limit)
		all = append(all, o)
	}
	return all
}

func (s *script) request(c *call) object {
	o := object{"client": c.client, "kind": c.kind, "call": c.from}
	o.setIf(c.kind != "inspect" || s.has("inspect session"), "session", c.session)
	o.setIf(s.has("node"), "node", "n1")
	o.setIf(c.owner != "", "owner", c.owner)
	o.setIf(c.waits, "wait", pick(s, -1, 5))
	if c.of != nil {
		o.setIf(s.has("grant"), "grant", c.of.id)
		o.setIf(s.has("release wants"), "wants", wantsOf(c.of))
		o.setIf(s.has("release owner"), "owner", c.of.owner)
	}
	switch c.kind {
	case "acquire":
		o["wants"] = wantsOf(c)
	case "inspect":
		o["name"] = c.wants[0].name
	case "store":
		o["wants"] = wantsOf(c.of)[:1]
		o["tokens"] = []int{1}
		o.setIf(!s.has("at") && s.has("value"), "value", "v")
	}
	return o
}

func (s *script) respond(c *call, o object) {
	o["status"] = c.result
	if c.result == "unknown" {
		o.setIf(s.has("return"), "return", c.from) // when the client gave up
		return
	}
	o["return"] = c.to
	o.setIf(s.hasPosition(c), "at", object{"index": c.at})
	o.setIf(s.hasPosition(c) && c.waits && s.has("queued"), "queued", object{"index": c.at})
	o.setIf(c.waits && s.has("disconnected"), "disconnected", true)
	switch {
	case c.result != "ok":
		o["status"] = "fail"
		o.setIf(s.has("code") || c.result != "not_held" && c.result != "timeout", "code", c.result)
	case c.kind == "acquire":
		o.setIf(s.has("grant"), "grant", c.id)
		o.setIf(s.has("tokens"), "tokens", c.tokens)
		o.setIf(s.hasCount(c), "count", c.count)
	case len(c.seen) > 0:
		var holders []object
		for _, h := range c.seen {
			holder := object{"session": h.by.session, "mode": h.mode}
			holder.setIf(h.by.owner != "", "owner", h.by.owner)
			holder.setIf(h.permits > 0, "permits", h.permits)
			holder.setIf(s.has("holder token"), "token", h.token)
			holders = append(holders, holder)
		}
		o["holders"] = holders
	}
}

func (s *script) asEDN() string {
	events := make(map[int]string)
	if s.has("nemesis") {
		events[0] = "{:process :nemesis :type :info :f :start}"
	}
	for _, c := range s.calls {
		events[c.from] = s.event(c, "invoke", c.from)
		switch {
		case c.result == "ok":
			events[c.to] = s.event(c, "ok", c.to)
		case c.result != "unknown":
			events[c.to] = s.event(c, "fail", c.to)
		case s.has("info"):
			events[c.from] += "\n" + s.event(c, "info", c.from)
		}
	}
	var text strings.Builder
	for _, at := range slices.Sorted(maps.Keys(events)) {
		fmt.Fprintln(&text, events[at])
	}
	if s.has("vector") {
		return "[" + text.String() + "]"
	}
	return text.String()
}

func (s *script) event(c *call, how string, at int) string {
	var fields string
	if s.has("client") {
		fields += fmt.Sprintf(` :client "c%d"`, c.session)
	}
	if s.has("tokens") && how == "ok" && c.kind == "acquire" {
		fields += fmt.Sprintf(" :%s %d", pick(s, "fence", "token"), c.tokens[0])
	}
	if s.has("code") && how == "fail" {
		fields += fmt.Sprintf(pick(s, " :error :%s", ` :error [:%s "why"]`), strings.ReplaceAll(c.result, "_", "-"))
	}
	value := "nil"
	if s.has("in value") {
		value, fields = "{"+fields+"}", ""
	}
	if s.has("two locks") {
		value = fmt.Sprintf("[%q %s]", cmp.Or(c.of, c).wants[0].name, value)
	}
	if value != "nil" || s.has("value") {
		fields += " :value " + value
	}
	if s.has("time") {
		fields += fmt.Sprintf(" :time %d", at*1000)
	}
	event := fmt.Sprintf("{:process %d :type :%s :f :%s%s}", c.client, how, c.kind, fields)
	if s.has("records") {
		return "#jepsen.history.Op" + event
	}
	return event
}
