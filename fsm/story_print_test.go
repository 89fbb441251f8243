package fsm

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// printState prints the whole state, one line for each session and lock.
func printState(b *strings.Builder, s *State) {
	fmt.Fprintf(b, "-- entry %d, term %d, time %s, last token %s\n",
		s.applied, s.term, instant(s.now), token(s.lastToken))
	if s.AwaitsBackup() {
		b.WriteString("awaits its backup\n")
	}
	printList(b, "in place of ", " and ", s.Predecessors())
	if len(s.Predecessors()) > 0 {
		b.WriteByte('\n')
	}
	if r := s.recovery; r.id != 0 {
		fmt.Fprintf(b, "recovered, sessions after %d", s.lastSession)
		if r.graceEnd == api.InstantMax {
			fmt.Fprintf(b, ", waits for part %d", r.next)
		} else if r.graceEnd > 0 {
			fmt.Fprintf(b, ", grants nothing before %s", instant(r.graceEnd))
		}
		b.WriteByte('\n')
	}
	s.sessions.Ascend(func(ss *session) bool {
		if ss.id != api.ReservedSession {
			printSession(b, s, ss)
		}
		return true
	})
	s.locks.Ascend(func(l *lock) bool {
		printHolders(b, s, l)
		return true
	})
	for v := range s.stored.Ascend {
		fmt.Fprintf(b, "%s has %s\n", v.name, printStored(s.View().storedOf(v.name)))
	}
	for j := range s.jobs.Ascend {
		printJob(b, j)
	}
	if !s.space.Unused() {
		printKeyspace(b, s)
	}
}

func printSession(b *strings.Builder, s *State, ss *session) {
	fmt.Fprintf(b, "s%d ends %s, mark %d", ss.id, instant(ss.deadline), ss.mark)
	if ss.label != "" {
		fmt.Fprintf(b, ", label %s", ss.label)
	}
	if d := s.disconnectionOf(ss.id); d != nil {
		b.WriteString(", disconnected")
		if d.absentAt > 0 {
			fmt.Fprintf(b, ", skipped from %s", instant(d.absentAt))
		}
	}
	var answered, waits, unacknowledged []string
	for _, a := range ss.window.kept(ss.mark) {
		if a.result.Status != api.StatusQueued { // see waits
			answered = append(answered, fmt.Sprintf("#%d %s", a.seq, brief(&a.result)))
		}
	}
	for _, w := range s.waitersOf(ss.id) {
		var names []string
		for i := range w.specs {
			names = append(names, w.specs[i].Name)
		}
		waits = append(waits, fmt.Sprintf("#%d %s%s", w.seq, strings.Join(names, "+"), behalf(w.session, w.sender)))
	}
	for _, e := range ss.events {
		acquire := ""
		if e.kind == api.OutcomeGranted {
			acquire = fmt.Sprintf("#%d ", e.seq)
		} else if e.kind == api.OutcomeRecall {
			acquire = "recall "
		}
		unacknowledged = append(unacknowledged, fmt.Sprintf("%d=%s%s", e.id, acquire, brief(&e.result)))
	}
	printList(b, ", answered ", ", ", answered)
	printList(b, ", waits ", ", ", waits)
	printList(b, ", untold ", ", ", unacknowledged)
	b.WriteByte('\n')
}

// printList prints a list, without its middle if it is long.
func printList(b *strings.Builder, before, between string, items []string) {
	if n := len(items); n > 20 {
		items = []string{items[0], fmt.Sprintf("... %d more ...", n-2), items[n-1]}
	}
	if len(items) > 0 {
		b.WriteString(before + strings.Join(items, between))
	}
}

func brief(r *api.Result) string {
	if r.Grant != 0 {
		return r.Status.String() + " g" + r.Grant.String()
	}
	return r.Status.String()
}

func printHolders(b *strings.Builder, s *State, l *lock) {
	fmt.Fprintf(b, "%s:", l.name)
	if l.kind == api.KindSemaphore {
		fmt.Fprintf(b, " %d of %d", l.taken, l.limit)
	}
	var last *grant
	var grants, waiters []string
	l.holders.each(nil, func(g *grant) bool {
		if last == nil || g.mode == api.Counted || !sameHold(last, g) {
			printList(b, " by ", ", ", grants)
			grants = nil
			if last != nil {
				b.WriteByte(';')
			}
			fmt.Fprintf(b, " s%d%s%s %s", g.session, g.holder().print(), mode(g.mode, g.permits), token(g.token))
		}
		grants = append(grants, "g"+g.id.String()+until(g.until)+s.listenerOf(g).print())
		last = g
		return true
	})
	printList(b, " by ", ", ", grants)
	s.walkQueue(new(queueProbe), l.name, func(e *queueEntry) bool {
		w := e.waiter
		waiters = append(waiters, fmt.Sprintf("s%d%s%s#%d%s%s", w.sender, w.holder.print(),
			mode(e.spec.Mode, e.spec.Permits), w.seq, behalf(w.session, w.sender), until(w.deadline)))
		return true
	})
	printList(b, " < ", " < ", waiters)
	b.WriteByte('\n')
}

func (n *listener) print() string {
	switch {
	case n == nil:
		return ""
	case n.recalled:
		return " (recalled)"
	}
	return " (listens)"
}

// mode is empty for exclusive, the most frequent one.
func mode(m api.Mode, permits api.Permits) string {
	switch m {
	case api.Shared:
		return " shared"
	case api.Counted:
		return fmt.Sprintf(" %d", permits)
	default:
	}
	return ""
}

func behalf(session, sender api.SessionID) string {
	switch session {
	case sender:
		return ""
	case api.ReservedSession:
		return " for none"
	}
	return fmt.Sprintf(" for s%d", session)
}

func printOutcome(b *strings.Builder, s *State, commands []api.Command, o *api.Outcome) {
	switch o.Kind {
	case api.OutcomeResponse:
		fmt.Fprintf(b, "%s: ", commandLabel(&commands[o.Pos]))
	case api.OutcomeGranted:
		fmt.Fprintf(b, "=> s%d event %d: #%d ", o.Key.Session, o.Event, o.Key.Seq)
	case api.OutcomeLoss:
		fmt.Fprintf(b, "=> s%d event %d: lost, ", o.Key.Session, o.Event)
	case api.OutcomeRecall:
		fmt.Fprintf(b, "=> s%d event %d: recall of #%d, ", o.Key.Session, o.Event, o.Key.Seq)
	case api.OutcomeEnded:
		fmt.Fprintf(b, "=> s%d ended: ", o.Key.Session)
	}
	r := o.Result
	if o.Kind == api.OutcomeEnded {
		r.Session = 0 // is printed already
	}
	printResult(b, &r, s.Applied())
	b.WriteByte('\n')
}

// commandLabel identifies a command in the line of its response.
func commandLabel(c *api.Command) string {
	switch k := c.Key(); {
	case c.Op == api.OpAttach:
		return fmt.Sprintf("s%d %s", c.Session, c.Op)
	case k.Class == api.ClassNonce:
		return c.Op.String()
	case k.Class == api.ClassRenewal:
		return fmt.Sprintf("s%d renew %d", c.Session, c.Seq)
	default:
		return fmt.Sprintf("s%d#%d", c.Session, c.Seq)
	}
}

func printResult(b *strings.Builder, r *api.Result, applied api.Index) {
	b.WriteString(r.Status.String())
	for _, field := range []struct {
		set  bool
		name string
		text string
	}{
		{r.Session != 0, "session", "s" + r.Session.String()},
		{r.Term != 0, "term", strconv.FormatUint(uint64(r.Term), 10)},
		{r.Grant != 0, "grant", "g" + r.Grant.String()},
		{r.Token != 0, "token", token(r.Token)},
		{r.Rest != "", "and", tokens(r.Rest)},
		{r.Until != 0, "until", instant(r.Until)},
		{r.Count != 0, "count", strconv.Itoa(int(r.Count))},
		{r.Raw().Position != 0, "place", strconv.Itoa(int(r.Raw().Position))},
		{r.Raw().Value != 0, "value", strconv.FormatUint(r.Raw().Value, 10)},
		{r.Limit != 0, "of", r.Limit.String()},
	} {
		if field.set {
			fmt.Fprintf(b, " %s %s", field.name, field.text)
		}
	}
	if r.Interrupted {
		b.WriteString(" interrupted")
	}
	if links, ok := r.Cycle(); ok {
		for _, l := range links {
			b.WriteString("\n    " + l.String())
		}
	} else if tick, is := r.Tick(); is && r.Raw().Body == encodedTick(tick) {
		b.WriteString(" (slot " + time.Duration(tick.Slot.At).String() + " " + tick.Verdict.String() + ")")
	} else if spec := r.DetachedSpec(); r.Grant != 0 && spec.Name != "" {
		fmt.Fprintf(b, " (%s, mode %d)", spec.Name, spec.Mode)
	} else if r.Raw().Body != "" {
		b.WriteString(" " + response(r.Raw().Body))
	}
	if r.Index != 0 && r.Index != applied {
		fmt.Fprintf(b, " as of entry %d, %s", r.Index, instant(r.At))
	}
}

// printCounts prints how many outcomes of each kind have each status.
func printCounts(b *strings.Builder, out []api.Outcome) {
	names := [...]string{"none", "answers", "events", "losses", "ends", "recalls"}
	for kind := api.OutcomeResponse; kind <= api.OutcomeRecall; kind++ {
		var counts [math.MaxUint8]int
		for i := range out {
			if out[i].Kind == kind {
				counts[out[i].Result.Status]++
			}
		}
		for status, n := range counts {
			if n > 0 {
				fmt.Fprintf(b, "%s: %d %s\n", names[kind], n, api.Status(status))
			}
		}
	}
}

func printLock(b *strings.Builder, l api.LockView) {
	fmt.Fprintf(b, "%s kind %d", l.Name, l.Kind)
	if l.Limit > 0 {
		fmt.Fprintf(b, " limit %d", l.Limit)
	}
	if int(l.Holds) > len(l.Holders) || int(l.Waits) > len(l.Waiters) {
		fmt.Fprintf(b, ", the first of %d holders and %d waiters", l.Holds, l.Waits)
	}
	b.WriteByte('\n')
	for _, h := range l.Holders {
		fmt.Fprintf(b, "  s%d %q%s%s mode %d count %d token %s held %s expires in %s%s\n",
			h.Session, h.Label, owner(h.Owner), permits(h.Permits), h.Mode, h.Count, token(h.Token),
			time.Duration(h.Held), time.Duration(h.Expires),
			map[bool]string{true: ", recalled"}[h.Recalled])
	}
	for _, w := range l.Waiters {
		fmt.Fprintf(b, "  %d. s%d %q%s%s mode %d waiting %s%s%s\n",
			w.Position, w.Session, w.Label, owner(w.Owner), permits(w.Permits), w.Mode, time.Duration(w.Waiting),
			map[bool]string{true: ", disconnected"}[w.Disconnected], map[bool]string{true: ", skipped"}[w.Skipped])
	}
	for _, link := range l.WaitChain {
		fmt.Fprintf(b, "  %v\n", link)
	}
	if l.Stored != (api.Stored{}) {
		fmt.Fprintf(b, "  has %s\n", printStored(l.Stored))
	}
}

func printStored(v api.Stored) string {
	const shown = 20
	text := strconv.Quote(v.Value)
	if len(v.Value) > shown {
		text = fmt.Sprintf("%q and %d bytes more", v.Value[:shown], len(v.Value)-shown)
	}
	return fmt.Sprintf("%s of %s, %s old", text, token(v.Token), time.Duration(v.Age))
}

func countLock(b *strings.Builder, l api.LockView) {
	fmt.Fprintf(b, "%s: %d of %d holders, %d of %d waiters\n", l.Name, len(l.Holders), l.Holds, len(l.Waiters), l.Waits)
}

func permits(n api.Permits) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprintf(" permits %d", n)
}

func owner(o string) string {
	if o == "" {
		return ""
	}
	return "/" + o
}

func (h holder) print() string {
	switch h.kind {
	case holderValue:
		return " value " + strconv.Quote(h.owner)
	case holderKey:
		return " key " + h.owner
	default:
		return owner(h.owner)
	}
}

func token(t api.Token) string {
	if t < tokenStart {
		return t.String()
	}
	return fmt.Sprintf("t%d", t-tokenStart)
}

func tokens(list api.Tokens) string {
	var all []string
	for _, t := range list.All() {
		all = append(all, token(t))
	}
	return strings.Join(all, " ")
}

func until(i api.Instant) string {
	if i == 0 {
		return ""
	}
	return " until " + instant(i)
}

func instant(i api.Instant) string { return time.Duration(i).String() }

func printSessionView(b *strings.Builder, v api.SessionView) {
	if v.Session == 0 {
		b.WriteString("no such session\n")
		return
	}
	fmt.Fprintf(b, "s%d holds %v\n", v.Session, v.Holds)
	for _, w := range v.Waits {
		fmt.Fprintf(b, "  waits %s for", time.Duration(w.Waiting))
		for i := range w.Specs {
			b.WriteString(" " + want(&w.Specs[i]))
		}
		b.WriteByte('\n')
	}
}

func want(w *api.LockSpec) string {
	if w.Kind == api.KindSemaphore {
		return fmt.Sprintf("%s(%d of %d)", w.Name, w.Permits, w.Limit)
	}
	return w.Name + strings.ReplaceAll(mode(w.Mode, 0), " ", ":")
}

func encodedTick(tick api.TickResult) string {
	r := tick.Result()
	return r.Raw().Body
}

// printKeyspace prints all keys and leases.
func printKeyspace(b *strings.Builder, s *State) {
	v := s.View().Keyspace()
	v.AllLeases(func(l *keyspace.Lease) bool {
		look, _ := v.Lease(l.ID)
		fmt.Fprintf(b, "lease %x of %s, %s left\n",
			int64(l.ID), time.Duration(l.TTL)*time.Second, time.Duration(look.Left)*time.Second)
		return true
	})
	v.Pairs(func(p *keyspace.Pair) bool {
		fmt.Fprintf(b, "key %s%s\n", pair(p), [...]string{"", ", a place", ", the lock", ", for another"}[p.Use])
		return true
	})
}

func pair(p *keyspace.Pair) string {
	text := p.Key
	if p.Value != "" {
		text += "=" + p.Value
	}
	text += " " + token(api.Token(p.Created))
	if p.Version > 1 {
		text += fmt.Sprintf(" version %d %s", p.Version, token(api.Token(p.Modified)))
	}
	if p.Lease != 0 {
		text += fmt.Sprintf(" lease %x", int64(p.Lease))
	}
	return text
}

var codes = [...]string{
	"", "lease not found", "lease exists", "key not found", "future revision", "compacted", "read-only",
	"semaphore", "answer too large", "full", "duplicate", "ordinary key", "barred",
}

// response is the response of the keyspace in short.
func response(body string) string {
	a, err := DecodeKeyspaceResponse(body)
	if err != nil {
		return err.Error()
	}
	if a.Code != keyspace.OK {
		return strings.TrimSpace("refused, " + codes[a.Code] + " " + a.Name)
	}
	text := "at " + token(api.Token(a.Revision))
	for _, l := range a.Leases {
		text += fmt.Sprintf(", lease %x %ds of %ds", int64(l.ID), l.Left, l.TTL)
	}
	if a.Results == nil {
		return text
	}
	var all []string
	for _, r := range a.Results {
		var pairs []string
		for i := range r.Pairs {
			pairs = append(pairs, pair(&r.Pairs[i]))
		}
		switch r.Kind {
		case keyspace.Put:
			all = append(all, "put")
		case keyspace.Delete:
			all = append(all, fmt.Sprintf("deleted %d", r.Count))
		default:
			all = append(all, fmt.Sprintf("%d of %d (%s)", len(pairs), r.Count, strings.Join(pairs, ", ")))
		}
	}
	return text + map[bool]string{true: ", then ", false: ", else "}[a.Succeeded] + strings.Join(all, "; ")
}
