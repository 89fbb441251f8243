package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

// play applies one entry with commands in storybook syntax, and returns the last response.
func play(t testing.TB, s *State, lines ...string) (last api.Result) {
	t.Helper()
	e := Entry{Term: 1, Now: s.now}
	for _, line := range lines {
		e.Commands = append(e.Commands, parseCommand(t, line))
	}
	for _, o := range s.Apply(s.Applied()+1, 1, &e) {
		if o.Kind == api.OutcomeResponse {
			last = o.Result
		}
	}
	return last
}

// wantPrinted compares the values, as Println prints them, with want.
func wantPrinted(t *testing.T, want string, values ...any) {
	t.Helper()
	if got := strings.TrimSpace(fmt.Sprintln(values...)); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestSessionLookups(t *testing.T) {
	s := New()
	play(t, s, "open a", "open b", "open c", "s1#1 acquire x max=7ns", "s1#2 acquire y max=5ns", "s1#3 acquire z",
		"s1#4 acquire w max=6ns", "s2#1 acquire x wait=forever", "s3#1 acquire y wait=forever",
		"s3#2 acquire v max=1ns")
	for id, want := range map[api.SessionID]string{
		1: "false 5 true", 2: "true 0 false", 3: "true 1 true", 4: "false 0 false",
	} {
		first, ends := s.MaxHoldEnds(id)
		wantPrinted(t, want, s.Waits(id), first, ends)
	}
	wantPrinted(t, "[1 2] [1] []", s.Users("x"), s.Users("z"), s.Users("idle"))
	c, open := s.CloseCommand(3)
	_, reserved := s.CloseCommand(api.ReservedSession)
	_, unknown := s.CloseCommand(4)
	wantPrinted(t, "true false false ok", open, reserved, unknown, apply(s, c).Status)
	sessions, held, waits := s.Sizes()
	wantPrinted(t, "2 4 1", sessions, held, waits)
	o, _ := s.Lookup(api.Key{Class: api.ClassSeq, Session: 2, Seq: 1})
	wantPrinted(t, "queued -1", o.Result.Status, o.Pos)
}

// A dead process's session has the longest TTL, so its locks would stay held for a day.
func TestCloseCommandClosesFencedSession(t *testing.T) {
	s := New()
	wantPrinted(t, "seq_reused", play(t, s, "open a", "s1#1 acquire x", "s1#1 acquire y").Status)
	wantPrinted(t, "session_gone [1]", play(t, s, "s1#2 close").Status, s.Users("x"))
	c, _ := s.CloseCommand(1)
	wantPrinted(t, "ok []", apply(s, c).Status, s.Users("x"))
}

func TestClientViews(t *testing.T) {
	s := New()
	play(t, s, "open a identity=ann label=web1", "open b identity=bob label=web2", "open c identity=ann label=job",
		"s1#1 acquire a,b,c,d", "s3#1 acquire e", "s3#2 acquire d wait=forever")
	for i, name := range []string{"a", "b", "c", "d"} {
		play(t, s, fmt.Sprintf("s2#%d acquire %s wait=forever", i+1, name))
	}
	v := s.View()
	clients := func(f api.ClientFilter, after api.SessionID, limit, visits int) (text string) {
		page, last := v.Clients(f, after, limit, visits)
		for _, c := range page {
			text += fmt.Sprint("s", c.ID, c.HoldNames, c.WaitNames, ", ")
		}
		return fmt.Sprint(text, "last ", last)
	}
	wantPrinted(t, "s1 [a b c] [], s2 [] [a b c], last 2", clients(api.ClientFilter{}, 0, 2, 9))
	wantPrinted(t, "s3 [e] [d], last 0", clients(api.ClientFilter{Identity: "ann"}, 1, 2, 9))
	wantPrinted(t, "last 2", clients(api.ClientFilter{Label: "job"}, 0, 2, 2))
	first, rest := v.Identities("", 1), v.Identities("ann", 9)
	wantPrinted(t, "1 ann 1 bob", len(first), first[0].Name, len(rest), rest[0].Name)

	play(t, s, "s1#2 acquire p for=none max=1h identity=ann", "s1#3 acquire q for=none max=1h identity=bob",
		"s1#4 acquire p for=none max=1h wait=1h identity=bob owner=o",
		"s1#5 acquire q for=none max=1h wait=1h identity=ann owner=o")
	var found []any
	s.View().SessionlessHolds("ann", func(h SessionlessHold) bool { found = append(found, h.Name); return true })
	s.View().SessionlessWaits("ann", func(w SessionlessWait) bool { found = append(found, w); return true })
	wantPrinted(t, "p {1 5}", found...)
}

// Apply waits for a BriefView's reader, so each page ends at its limit.
func TestBriefViewLimits(t *testing.T) {
	v := exampleState(t).PeekAt(0)
	wantPrinted(t, "sem 2 sem", v.Names("", 2, func(string, uint32, uint32) {}),
		v.Sessions(0, 2, func(api.SessionSummary) {}), v.Queues("", 2, func(string, api.Duration) {}))
}

func TestViewFlags(t *testing.T) {
	s := New()
	play(t, s, "open a", "s1#1 acquire kept min=1h", "s1#2 release g1", "s1#3 write key put=v",
		"s1#4 acquire sem permits=1 limit=1")
	v := s.View()
	kept := v.Lock("kept").Holders[0]
	key := v.Lock("key").Holders[0]
	keys := v.Keyspace()
	wantPrinted(t, "true true false false", kept.IsMinHold(), kept.Ends(), key.IsMinHold(), key.Ends())
	wantPrinted(t, "true false false false", keys.Hides("key"), keys.Hides("sem"), keys.Recovering, v.Unrestored())

	s = NewAfter(api.LevelLatest, tokenStart+7)
	wantPrinted(t, "t7", token(s.LastToken()))
	play(t, s, "recover r floor=t9")
	wantPrinted(t, "true true 0", s.View().Keyspace().Recovering, s.View().Unrestored(), s.LongestLease())
	play(t, s, "recover r part=1 floor=t9 max=9ns")
	next, _ := s.NextDeadline()
	wantPrinted(t, "9 5", next, s.ViewAt(5).Now())
	wantPrinted(t, "true false 9", s.View().Keyspace().Recovering, s.View().Unrestored(), s.LongestLease())
	wantPrinted(t, "message", api.ChangeMessage.String()+(api.ChangeStored+1).String())
}

// A wait chain prefers holders that wait, also through a nested acquire, among the first hundred.
func TestWaitChainFindsWaitingHolder(t *testing.T) {
	for readers, want := range map[int]string{waitChainHoldersMax: "1 2", waitChainHoldersMax + 1: "0 1"} {
		s := New()
		play(t, s, "open a", "open b")
		for i := range readers {
			play(t, s, fmt.Sprintf("s1#%d acquire book mode=shared owner=%03d", i+1, i))
		}
		play(t, s, "s2#1 acquire first", "s2#2 acquire book wait=forever", "s2#3 acquire last owner=o",
			fmt.Sprintf("s2#4 acquire last owner=p wait=forever within=s1/g%d/a", readers))
		v := s.View()
		play(t, s, "s2#5 close")
		wantPrinted(t, want, len(v.WaitChain("book")), len(v.WaitChain("first")))
	}
}

// A long wait chain or cycle is truncated, because clients cannot decode more links.
func TestLinksAreLimited(t *testing.T) {
	s := New()
	play(t, s, "open a", "s1#1 acquire n0 owner=0")
	for i := 1; i <= api.LinksMax+1; i++ {
		play(t, s, fmt.Sprintf("s1#%d acquire n%d owner=%[2]d", 2*i, i),
			fmt.Sprintf("s1#%d acquire n%d owner=%d wait=forever", 2*i+1, i, i-1))
	}
	r := play(t, s, fmt.Sprintf("s1#99 acquire n0 owner=%d wait=forever detect", api.LinksMax+1))
	cycle, _ := r.Cycle()
	r.SetCycle(nil)
	_, empty := r.Cycle()
	wantPrinted(t, "16 16 false", len(cycle), len(s.View().WaitChain("n0")), empty)
}
